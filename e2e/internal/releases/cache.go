package releases

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
)

// Cache returns the default directory for cached binaries. That directory is in the user's cache
// directory, or in the temporary directory if the user has no cache directory.
func Cache() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		dir = os.TempDir()
	}
	return filepath.Join(dir, "raftlookupd-e2e")
}

// cached returns the cache directory for the given key and the current toolchain. If the directory
// does not exist yet, cached calls the build function to fill it. An entry appears atomically, and
// a lock on the cache keeps concurrent tests and processes from building the same entry twice.
func cached(cache, key string, build func(output string) error) (string, error) {
	entry := filepath.Join(cache, fmt.Sprintf("%s-%s-%s-%s-all", key, runtime.Version(), runtime.GOOS, runtime.GOARCH))
	if _, err := os.Stat(entry); err == nil {
		return entry, nil
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	lock, err := os.Open(cache)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", cache, err)
	}
	if _, err := os.Stat(entry); err == nil {
		return entry, nil
	}
	output, err := os.MkdirTemp(cache, "build-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(output)
	if err := build(output); err != nil {
		return "", err
	}
	return entry, os.Rename(output, entry)
}

// goBuild builds packages of the module in dir, and writes the binaries to the given output
// directory.
func goBuild(dir, output string, packages ...string) error {
	cmd := exec.Command("go", append([]string{"build", "-buildvcs=false", "-o", output}, packages...)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build in %s: %w\n%s", dir, err, out)
	}
	return nil
}
