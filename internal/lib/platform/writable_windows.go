package platform

import (
	"errors"
	"os"
)

// CheckWritable returns an error if this process may not create files in a directory. Windows has
// no system call for this check, so CheckWritable creates and removes a file.
func CheckWritable(dir string) error {
	f, err := os.CreateTemp(dir, "writable-*.tmp")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// CheckMappable returns nil, because Windows itself provides memory maps for its file systems.
func CheckMappable(*os.File) error { return nil }
