package platform

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
)

// MemoryLimit returns the cgroup memory limit of this process in bytes, or math.MaxInt64 if there
// is no limit or no cgroup support.
func MemoryLimit() int64 { return memoryLimit(os.DirFS("/")) }

// MemoryShare returns the bound for a cache or queue: most bytes, or one in every n bytes of the memory limit
// if that is less.
func MemoryShare(most, n int) int { return int(min(int64(most), MemoryLimit()/int64(n))) }

// memoryLimit reads the limits of both cgroup v1 and v2 from the file system at root.
func memoryLimit(root fs.FS) int64 {
	const mounted = "sys/fs/cgroup"
	limit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		// The fields are the hierarchy ID, the controllers and the path; see cgroups(7).
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		dir, file := mounted, "memory.max"
		if fields[1] == "memory" {
			dir, file = mounted+"/memory", "memory.limit_in_bytes"
		} else if fields[1] != "" {
			continue
		}
		// The limits of parent groups apply too. Inside a container, the path may refer to the
		// host's cgroup hierarchy, in which case only the root group is found.
		for group := path.Join("/", fields[2]); ; group = path.Dir(group) {
			text, _ := fs.ReadFile(root, path.Join(dir, group, file))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
				limit = min(limit, n)
			}
			if group == "/" {
				break
			}
		}
	}
	// cgroup v1 represents "unlimited" as a huge number.
	if limit > math.MaxInt64/2 {
		return math.MaxInt64
	}
	return limit
}
