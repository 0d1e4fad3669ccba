package baddisks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// A replica whose disk has no inodes left keeps committing, but could not start again.
func TestDiskWithoutInodesBlocksARestart(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	dir := newDisk(t).Dir
	c := harness.PrepareCluster(t, 3)
	full := c.Replicas[0]
	full.Args[slices.Index(full.Args, full.DataPath)] = filepath.Join(dir, "data")
	c.StartAll(t, c.Replicas...)
	commitTopics(t, c, "before")

	created := 0
	useUpInodes := func() {
		for ; ; created++ {
			err := os.WriteFile(filepath.Join(dir, fmt.Sprint(created)), nil, 0o600)
			if errors.Is(err, syscall.ENOSPC) {
				return
			} else if err != nil {
				t.Fatal(err)
			}
		}
	}
	useUpInodes() // This has no deadline, because a busy machine is slow at it.
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		useUpInodes() // The replica may have had a temporary file.
		out, err := c.Replicas[1].TryLookupctl(t, "can-restart", full.Name)
		if err == nil || !strings.Contains(err.Error(), "would not work after a restart") {
			return errors.Join(fmt.Errorf("can-restart does not expect a failed start: %s", out), err)
		}
		return nil
	})
	commitTopics(t, c, "after")

	for i := range 10 {
		if err := os.Remove(filepath.Join(dir, fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	c.Replicas[1].Lookupctl(t, "can-restart", "--wait", full.Name)
}
