package platform

import "io/fs"

// IsUnlinked returns false, because Windows cannot mount a single file.
func IsUnlinked(fs.FileInfo) bool { return false }
