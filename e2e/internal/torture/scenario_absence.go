package torture

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
)

const (
	// longAbsence is the number of entries that the absent replica misses. A leader retains only
	// 20,480 log entries when it takes a snapshot, so the replica can catch up only by receiving
	// that snapshot.
	longAbsence = 31_000
	// truncateTimeout is enough for a majority to start, apply longAbsence entries and take a
	// snapshot.
	truncateTimeout = 2 * time.Minute
)

// stayAway runs the scenario in which a replica misses longAbsence entries. The scenario appends
// the entries directly to the logs while all replicas are down, because committing them would take
// many minutes on a busy machine.
func stayAway(r *run, ctx context.Context) error {
	victim := r.scene.Replicas[2]
	others := r.scene.Others(victim)
	var logs []string
	for _, other := range others {
		logs = append(logs, other.DataPath())
	}
	lengthen := func() error { return raftlog.Lengthen(longAbsence, logs...) }
	f := fault.Kill(r.scene, victim)
	err := r.step(ctx, f, func() error {
		// Commit something first, so that the victim's log is behind the other replicas' logs.
		if err := r.awaitCommits(ctx, f.What, others...); err != nil {
			return err
		}
		return errors.Join(r.withFault(ctx, fault.Kill(r.scene, others...), lengthen), truncated(ctx, victim, others))
	})
	if err != nil {
		return err
	}
	if installedSnapshots(victim) == 0 {
		return fmt.Errorf("%s was not sent a snapshot: the run proves nothing", victim.Name())
	}
	again := func() error { return r.step(ctx, fault.Kill(r.scene, victim), nil) }
	if err := again(); err != nil {
		return err
	}
	return again()
}

// compacted matches the line that hashicorp/raft logs when it truncates the head of its log.
var compacted = regexp.MustCompile(`compacting logs.* to=(\d+)`)

// truncated waits until the other replicas have compacted their logs beyond the stopped victim's
// last entry.
func truncated(ctx context.Context, victim *fleet.Replica, others []*fleet.Replica) error {
	last, err := raftlog.Last(victim.DataPath())
	if err != nil {
		return err
	}
	_, err = fleet.Until(ctx, truncateTimeout, func() error {
		for _, r := range others {
			var to uint64
			for _, line := range compacted.FindAllStringSubmatch(r.Process.Tail(math.MaxInt), -1) {
				to, _ = strconv.ParseUint(line[1], 10, 64)
			}
			if to <= last.Index {
				return fmt.Errorf("the log of %s is truncated up to %d, and %s has %d",
					r.Name(), to, victim.Name(), last.Index)
			}
		}
		return nil
	})
	return err
}
