package torture

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const stopTimeout = 30 * time.Second

// noteLogs stops all replicas and records the contents of their Raft logs. The replicas must
// already have applied the same entries.
func (r *run) noteLogs(ctx context.Context) error {
	status, err := r.scene.Replicas[0].Status(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	var errs []error
	for _, replica := range r.scene.Replicas {
		code, err := replica.Process.Stop(ctx)
		if err == nil && code != 0 {
			err = fmt.Errorf("%s exited with code %d: %s", replica.Name(), code, replica.Process.Tail(1))
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		l, err := readLog(replica)
		l.Committed = status.AppliedIndex
		l.Installed = installedSnapshots(replica)
		errs = append(errs, err)
		r.out.Add(l)
	}
	return errors.Join(errs...)
}

// installedSnapshots returns the number of snapshots that a replica has received from its peers.
func installedSnapshots(replica *fleet.Replica) int {
	return strings.Count(replica.Process.Tail(math.MaxInt), "Installed remote snapshot")
}

func readLog(replica *fleet.Replica) (history.Log, error) {
	l := history.Log{Replica: replica.Name()}
	store, err := raftlog.Open(replica.DataPath(), true)
	if err != nil {
		return l, err
	}
	defer store.Close()
	var last uint64
	if l.First, err = store.FirstIndex(); err == nil {
		last, err = store.LastIndex()
	}
	for index := l.First; index <= last && err == nil; index++ {
		var entry raft.Log
		err = store.GetLog(index, &entry)
		h := fnv.New64a()
		fmt.Fprint(h, entry.Index, entry.Term, entry.Type, " ")
		h.Write(entry.Data)
		l.Entries = append(l.Entries, h.Sum64())
	}
	return l, err
}
