package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// A failure ends the replica only while the end of the log is removed. DiskWatch judges all others.
func TestTruncationWatchLeavesOthersAlone(t *testing.T) {
	log := &refusingLog{LogStore: raft.NewInmemStore()}
	w := &TruncationWatch{LogStore: log, Failed: func(err error) { t.Errorf("it ended: %v", err) }}
	if err := errors.Join(w.StoreLogs(entriesOf(1, 1, 9)), w.DeleteRange(1, 3), w.DeleteRange(8, 9),
		w.StoreLogs(entriesOf(2, 8, 8))); err != nil {
		t.Fatal(err)
	}
	log.refuses = true
	for _, err := range []error{w.StoreLog(entriesOf(2, 9, 9)[0]), w.DeleteRange(4, 5)} {
		if !errors.Is(err, errRefused) {
			t.Errorf("error %v", err)
		}
	}
}

var errRefused = errors.New("refused by the test")

type refusingLog struct {
	raft.LogStore
	refuses bool
}

func (r *refusingLog) StoreLogs(logs []*raft.Log) error {
	if r.refuses {
		return errRefused
	}
	return r.LogStore.StoreLogs(logs)
}

func (r *refusingLog) DeleteRange(first, last uint64) error {
	if r.refuses {
		return errRefused
	}
	return r.LogStore.DeleteRange(first, last)
}
