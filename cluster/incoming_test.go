package cluster

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// If a leader is suspended while it sends a snapshot, the follower goes on, and closes the connection.
func TestSnapshotThatStandsStill(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	leader, to := c.leader(), c.follower()
	var sending *io.PipeWriter
	var failed chan error
	eventually.True(t, eventually.Soon, "it begins", func() error { // an idle connection may just have been closed
		data, w := io.Pipe()
		result := make(chan error, 1) // not failed itself, which the next attempt replaces
		sending, failed = w, result
		go func() {
			err := leader.view.Transport.NetworkTransport.InstallSnapshot(raft.ServerID(to.ID()),
				raft.ServerAddress(to.ID()),
				&raft.InstallSnapshotRequest{
					RPCHeader:       plainraft.HeaderOf(leader.ID()),
					SnapshotVersion: 1,
					Term:            leader.view.Raft.CurrentTerm(),
					LastLogIndex:    7,
					Size:            1 << 20,
				},
				new(raft.InstallSnapshotResponse), data)
			_ = data.CloseWithError(err)
			result <- err
		}()
		_, err := sending.Write(make([]byte, 64<<10))
		return err
	})
	// The main loop of the follower would be in installSnapshot now, and answer nothing.
	s := session(t, to, 1)
	register(t, s, "meanwhile", "")
	eventually.True(t, eventually.Soon, "the follower goes on", func() error {
		if !lists(read(t, to), "meanwhile", 1) {
			return errors.New("the change is not applied")
		}
		return nil
	})
	eventually.True(t, eventually.Soon, "what has come is thrown away", func() error {
		if left, _ := filepath.Glob(filepath.Join(to.view.Data.Dir, storage.IncomingPattern)); len(left) > 0 {
			return errors.New(left[0])
		}
		return nil
	})
	_ = sending.CloseWithError(io.ErrUnexpectedEOF)
	if <-failed == nil {
		t.Error("half a snapshot was taken")
	}
}

func TestIncomingSnapshotOfACrashIsRemoved(t *testing.T) {
	cfg := testConfig(t.TempDir())
	mustClose(t, openReady(t, cfg))
	left := filepath.Join(cfg.DataPath, "incoming-1.tmp")
	if err := os.WriteFile(left, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := openReady(t, cfg)
	if dir := r.view.Transport.Incoming.Dir; dir != cfg.DataPath {
		t.Errorf("snapshots come in at %q", dir)
	}
	mustClose(t, r)
	if _, err := os.Stat(left); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it is still there: %v", err)
	}
}
