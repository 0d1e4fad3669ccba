//go:build unix

package platform

import (
	"io/fs"
	"syscall"
)

// IsUnlinked reports whether a file's link count is 0. Such a file has no name left in its file system,
// unless that file system does not count links.
func IsUnlinked(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}

// IsSameDevice reports whether two files are on the same file system.
func IsSameDevice(a, b fs.FileInfo) bool {
	first, isKnown := a.Sys().(*syscall.Stat_t)
	second, isAlsoKnown := b.Sys().(*syscall.Stat_t)
	return isKnown && isAlsoKnown && first.Dev == second.Dev
}
