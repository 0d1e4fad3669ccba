// Command prepare builds everything that the end-to-end suites run, so that they neither repeat the
// work nor compete with the compiler for the CPU. Run it in the e2e directory:
//
//	go run ./cmd/prepare DIR
//
// The command writes this tree's programs and NSQ's programs to DIR. The suites use them if
// E2E_PROGRAMS points to DIR. The command also builds the last release, and the earlier
// releases of NSQ, into the user's cache.
package main

import (
	"errors"
	"log"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./cmd/prepare DIR")
	}
	if err := prepare(os.Args[1]); err != nil {
		log.Fatal("prepare: ", err)
	}
}

func prepare(dir string) error {
	const root = ".."
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	// Unset the variable, or fleet.Build would copy the prebuilt programs instead of building new
	// ones.
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.Unsetenv(fleet.Built)); err != nil {
		return err
	}
	if _, err := fleet.Build(dir, root); err != nil {
		return err
	}
	cache := releases.Cache()
	if _, err := releases.Build(filepath.Join(root, "releases"), root, cache, releases.Last); err != nil {
		return err
	}
	for _, version := range releases.OlderNSQ() {
		if _, err := releases.BuildNSQ(root, cache, version); err != nil {
			return err
		}
	}
	return nil
}
