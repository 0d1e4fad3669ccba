//go:build unix

package cluster

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/config"
)

// A replica that took a pause for a hung disk would serve lookups without its stored registry. This test stops the
// whole process, so it must not run in parallel with others.
func TestPauseDuringAStartIsNoDiskFault(t *testing.T) {
	waker := exec.Command("sh", "-c", "while sleep 1 && kill -CONT $PPID; do :; done")
	if err := waker.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = waker.Process.Kill(), waker.Wait() }()

	cfg := Config{Name: "r1", DataPath: t.TempDir(), Settings: config.Default("r1").Settings, Logger: discard}
	if err := os.WriteFile(filepath.Join(cfg.DataPath, storage.IdentityFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	paused := false
	cfg.Host.SyncHook = func(string) error {
		paused = true
		for began := time.Now(); time.Since(began) <= probeLimit; {
			_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
			time.Sleep(10 * time.Millisecond) // Let the timers that are due fire.
		}
		return errors.New("skip the sync, which may really be slow")
	}
	n := NewNode(cfg)
	defer n.Close()
	if _ = (&diskWait{Node: n, end: func(error) {}}).probe(true); !paused {
		t.Fatal("the probe has not reached its sync")
	}
	if fault := n.diskFault(); fault != nil {
		t.Errorf("the replica reports %q", fault)
	}
}
