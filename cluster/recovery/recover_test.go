package recovery

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
)

// The tests that start a replica on the result are in package cluster.
func TestRecoverReportsAFailedWrite(t *testing.T) {
	dir, log := storagetest.New(t), slog.New(slog.DiscardHandler)
	d, err := storage.OpenDataPath(dir, "", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	stores, err := storage.OpenStores(d, raftlog.Plain(log))
	if err != nil {
		t.Fatal(err)
	}
	defer stores.Close()
	snapshots := d.Path(storage.SnapshotDir)
	if err := errors.Join(os.RemoveAll(snapshots), os.WriteFile(snapshots, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	err = writeNewCluster(d, stores, log)
	if !errors.Is(err, storage.ErrData) || !strings.Contains(err.Error(), dir) ||
		!strings.Contains(err.Error(), "cannot be recovered") {
		t.Errorf("got %v", err)
	}
}
