package reload

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// MountTable is where Linux lists the mounts of a process.
const MountTable = "/proc/self/mountinfo"

// Mounts finds the bind mounts whose source has been renamed or deleted. Such a mount keeps the old file or
// directory, so whatever takes its place on the host cannot be reloaded. Mounts is not safe for concurrent use.
type Mounts struct {
	table string
	// roots maps each mount point to the name that the mounted file or directory has in its own file system.
	roots map[string]string
	// first maps the mount points of interest to what was first seen there.
	first map[string]mounted
}

type mounted struct {
	root string
	file fs.FileInfo
}

// NewMounts returns a Mounts for a table in the format of MountTable. It finds nothing if there is no such file.
func NewMounts(table string) *Mounts {
	return &Mounts{table: table, first: make(map[string]mounted)}
}

// mountEscapes undoes the escapes of a mount point.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// Refresh reads the table. If that fails, as it does without a free file descriptor, the last one stays in use.
func (m *Mounts) Refresh() {
	text, err := os.ReadFile(m.table)
	if err != nil {
		return
	}
	m.roots = make(map[string]string)
	for line := range strings.Lines(string(text)) {
		// A later mount at the same point hides an earlier one.
		if fields := strings.SplitN(line, " ", 6); len(fields) == 6 {
			m.roots[mountEscapes.Replace(fields[4])] = fields[3]
		}
	}
}

// HasMoved reports whether the source of the mount that holds a file has been deleted, or has another name than
// at the first call for that mount.
func (m *Mounts) HasMoved(path string) bool {
	point, root := m.mountOf(path)
	if root == "" {
		return false
	}
	if strings.HasSuffix(root, "//deleted") {
		return true
	}
	file, err := os.Stat(point)
	first, isKnown := m.first[point]
	if err == nil && (!isKnown || !os.SameFile(file, first.file)) { // Something else is mounted there now.
		first, isKnown = mounted{root, file}, true
		m.first[point] = first
	}
	return isKnown && root != first.root
}

// mountOf returns the innermost mount that holds a file, which need not exist. It omits the root file system,
// whose subvolume a snapshot tool may rename while it stays in use.
func (m *Mounts) mountOf(path string) (point, root string) {
	point, _ = filepath.Abs(path)
	if resolved, err := filepath.EvalSymlinks(point); err == nil {
		point = resolved
	}
	for ; point != filepath.Dir(point); point = filepath.Dir(point) {
		if root, ok := m.roots[point]; ok {
			return point, root
		}
	}
	return "", ""
}
