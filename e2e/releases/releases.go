// Package releases builds earlier releases of raftlookupd and of NSQ, and caches the binaries
// across test runs.
package releases

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

const (
	// First is the release whose greeting and gossip have no version.
	First = "v0.1.0"
	// Second is the only release that can share a cluster with First.
	Second = "v0.2.0"
	// Last is the newest release. Its programs report their version as 0.2.0.
	Last = "v0.3.0"
)

// All returns the tags of all releases, oldest first.
func All() []string { return []string{First, Second, Last} }

// ErrNoHistory means that the repository has no history.
var ErrNoHistory = errors.New(
	"the repository's history is not here: clone with git, whole (in a shallow clone: git fetch --unshallow)")

// Cache returns the folder for built programs: below the user's cache, or else below dir.
func Cache(dir string) string {
	if cache, err := os.UserCacheDir(); err == nil {
		dir = cache
	}
	return filepath.Join(dir, "raftlookupd-e2e")
}

// Build returns the path of a release's raftlookupd below cache, with its lookupctl beside it. It
// builds them if they are missing. root is the repository.
func Build(list, root, cache, tag string) (string, error) {
	commit, err := Commit(list, tag)
	if err != nil {
		return "", err
	}
	place := filepath.Join(cache,
		fmt.Sprintf("%s-%s-%s-%s-all", commit, runtime.Version(), runtime.GOOS, runtime.GOARCH))
	bin := filepath.Join(place, "raftlookupd")
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	work, err := os.MkdirTemp(cache, "build-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	return bin, build(root, commit, work, place)
}

// build extracts a commit below work, builds it there, and moves the programs to place. The move is one step, because
// another test process may do the same.
func build(root, commit, work, place string) error {
	source, built := filepath.Join(work, "source"), filepath.Join(work, "built")
	if err := errors.Join(os.Mkdir(source, 0o755), os.Mkdir(built, 0o755)); err != nil {
		return err
	}
	if err := extract(root, commit, source); err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", built, "./cmd/raftlookupd", "./cmd/lookupctl")
	cmd.Dir, cmd.Env = source, append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build of commit %.12s: %w\n%s", commit, err, out)
	}
	err := os.Rename(built, place)
	if _, there := os.Stat(place); err != nil && there != nil {
		return err
	}
	return nil
}

// extract writes the files of a commit into a directory.
func extract(root, commit, into string) error {
	archive := filepath.Join(into, "source.tar")
	git := exec.Command("git", "-C", root, "archive", "--format=tar", "-o", archive, commit)
	// The checkout may belong to another user than the one that runs the tests.
	git.Env = append(os.Environ(), "GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=safe.directory", "GIT_CONFIG_VALUE_0=*")
	if out, err := git.CombinedOutput(); err != nil {
		return fmt.Errorf("%w (git archive %.12s: %w: %s)", ErrNoHistory, commit, err, strings.TrimSpace(string(out)))
	}
	if out, err := exec.Command("tar", "-C", into, "-xf", archive).CombinedOutput(); err != nil {
		return fmt.Errorf("unpack commit %.12s: %w: %s", commit, err, out)
	}
	return os.Remove(archive)
}

// Commit reads the commit of a tag from the list.
func Commit(list, tag string) (string, error) {
	f, err := os.Open(list)
	if err != nil {
		return "", err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) == 2 && fields[0] == tag {
			return fields[1], nil
		}
	}
	return "", errors.Join(lines.Err(), fmt.Errorf("%s does not name it", filepath.Base(list)))
}
