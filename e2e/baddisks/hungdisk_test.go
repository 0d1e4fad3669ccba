//go:build linux

package baddisks

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/disk"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// newDisk creates a disk that can be frozen, or skips the test if that is not possible.
func newDisk(t *testing.T) *disk.Disk {
	t.Helper()
	d, err := disk.New(t.TempDir(), 64<<20)
	switch {
	case err != nil && os.Getenv(harness.StrictEnv) == "1":
		t.Fatalf("no disk can be frozen, and %s=1: %v", harness.StrictEnv, err)
	case err != nil:
		t.Skip("no disk can be frozen: ", err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

// launchLogTo starts a replica that appends its log to the file at path.
func launchLogTo(t *testing.T, r *harness.Replica, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r.Client.CloseIdleConnections()
	r.Process = harness.StartProcessTo(t, f, nil, r.Name, r.Bin, r.Args...)
}

// TestDiskHangsWithTheLogOnIt freezes the file system that holds the leader's data path and its log
// file. The others must elect a new leader and continue, and the old leader must keep serving
// lookups, and resume after the thaw.
func TestDiskHangsWithTheLogOnIt(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	ice := newDisk(t)
	c := harness.PrepareCluster(t, 3)
	sick := c.Replicas[0]
	for i, arg := range sick.Args {
		if arg == sick.DataPath {
			sick.Args[i] = filepath.Join(ice.Dir, "data")
		}
	}
	log := filepath.Join(ice.Dir, "log")
	launchLogTo(t, sick, log)
	for _, r := range c.Replicas[1:] {
		r.Launch(t)
	}
	c.MakeLeader(t, sick)
	commitTopics(t, c, "before")

	if err := ice.Freeze(); err != nil {
		t.Fatal(err)
	}
	thaw := sync.OnceValue(ice.Thaw)
	defer thaw()
	start := time.Now()
	sick.Unreachable = true
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		// This write must commit despite the frozen disk.
		if err := c.Running()[0].Post("/topic/create?topic=frozen"); err != nil {
			return err
		}
		_, err := c.Leader()
		return err
	})
	t.Logf("a new leader commits %s after the disk was frozen", time.Since(start))
	commitTopics(t, c, "frozen")
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return errors.Join(sick.Unavailable("/readyz", diskHangs), sick.Get("/topics", nil))
	})
	commitTopics(t, c, "without")

	if err := thaw(); err != nil {
		t.Fatal(err)
	}
	sick.Unreachable = false
	c.WaitForLeader(t)
	commitTopics(t, c, "after")
}

// TestStartOnAFrozenDisk restarts a replica on a frozen file system. The replica must serve its
// stored registry, and become ready by itself after the thaw.
func TestStartOnAFrozenDisk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	ice := newDisk(t)
	c := harness.PrepareCluster(t, 1)
	r := c.Replicas[0]
	r.Args[slices.Index(r.Args, r.DataPath)] = filepath.Join(ice.Dir, "data")
	r.Launch(t)
	c.WaitForLeader(t)
	commitTopics(t, c, "before")
	r.Kill()

	if err := ice.Freeze(); err != nil {
		t.Fatal(err)
	}
	thaw := sync.OnceValue(ice.Thaw)
	defer thaw()
	r.Launch(t)
	for path, want := range map[string]string{"/topics": "before", "/readyz": "its disk hangs", "/livez": "OK"} {
		harness.Eventually(t, harness.ClusterTimeout, func() error {
			response, err := r.Client.Get("http://" + r.Lookupd.HTTP + path)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), want) {
				return fmt.Errorf("%s returned %s %s", path, response.Status, body)
			}
			return nil
		})
	}
	if err := thaw(); err != nil {
		t.Fatal(err)
	}
	c.WaitForLeader(t)
	commitTopics(t, c, "after")
}
