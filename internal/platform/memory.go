package platform

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
)

// MemoryLimit returns how many bytes the control groups of this process may use, beyond which the
// kernel kills it. It returns math.MaxInt64 for no limit, and where there are no control groups.
func MemoryLimit() int64 { return memoryLimit(os.DirFS("/")) }

// memoryLimit reads the limits of both versions of control groups. root is the root of the file system.
func memoryLimit(root fs.FS) int64 {
	const mounted = "sys/fs/cgroup"
	limit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers and path; see cgroups(7)
		if len(fields) < 3 {
			continue
		}
		folder, file := mounted, "memory.max"
		if fields[1] == "memory" {
			folder, file = mounted+"/memory", "memory.limit_in_bytes"
		} else if fields[1] != "" {
			continue
		}
		// The limits of the groups above hold too. In a container, the path may be that of the
		// host, and only the last step exists.
		for group := path.Join("/", fields[2]); ; group = path.Dir(group) {
			text, _ := fs.ReadFile(root, path.Join(folder, group, file))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
				limit = min(limit, n)
			}
			if group == "/" {
				break
			}
		}
	}
	if limit > math.MaxInt64/2 { // version 1 writes no limit as a number
		return math.MaxInt64
	}
	return limit
}
