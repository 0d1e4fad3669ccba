package platform

import "io/fs"

// IsUnlinked returns false, because Windows cannot mount a single file.
func IsUnlinked(fs.FileInfo) bool { return false }

// IsSameDevice returns false, because a FileInfo does not tell on Windows.
func IsSameDevice(_, _ fs.FileInfo) bool { return false }
