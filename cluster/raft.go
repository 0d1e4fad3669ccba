package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// maxAppendEntries is the largest number of entries in one message of Raft.
	maxAppendEntries = 256
	// commitTimeout bounds the time until followers learn of a commit by Raft itself. commitNotifier is faster.
	commitTimeout = 200 * time.Millisecond
)

func raftConfig(r *Replica, logger hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.disk.data.ID)
	c.HeartbeatTimeout = r.cfg.RaftTimeout
	c.ElectionTimeout = r.cfg.RaftTimeout
	c.LeaderLeaseTimeout = r.cfg.RaftTimeout
	c.CommitTimeout = commitTimeout
	c.MaxAppendEntries = maxAppendEntries
	c.SnapshotInterval = snapshotInterval
	c.SnapshotThreshold = snapshotThreshold
	c.TrailingLogs = trailingLogs
	c.NoLegacyTelemetry = true
	c.Logger = logger
	if r.cfg.hooks.raft != nil {
		r.cfg.hooks.raft(c)
	}
	return c
}

// startRaft restores the newest snapshot.
func (r *Replica) startRaft() (err error) {
	data, d, n := r.disk.data, r.dispatcher, &r.network
	if err := r.disk.votes.Wait(); err != nil {
		return storage.DataError(data.Dir, "cannot keep the votes: %w: %s", err, storage.CheckDisk)
	}
	log, stable := raftStores(r)
	log = n.transport.Retaining(log)
	defer func() {
		// the library panics if it cannot read an entry, though OpenStores has read all of them
		if p := recover(); p != nil {
			err = storage.DataError(data.Dir, "cannot be read (%v): %s", p, storage.CheckDisk)
		}
	}()
	registry := &raftFSM{
		registry: d.registry,
		progress: &d.progress,
		started:  d.started,
		applied:  d.applied,
		restored: d.restored,
		failed:   r.fail,
	}
	var newest *raft.SnapshotMeta
	if list, err := r.disk.stores.Snapshots.List(); err == nil && len(list) > 0 { // after an error Raft does not start
		newest = list[0]
	}
	started, err := raft.NewRaft(raftConfig(r, newRaftLogger(r.log, data, n.book)),
		r.measures.FSM(registry, newest), log, stable, r.disk.stores.Snapshots, n.transport)
	switch {
	case errors.Is(registry.err, fsm.ErrTooNew):
		return storage.DataError(data.Dir, "%w", registry.err)
	case registry.err != nil:
		return data.Damaged("the newest snapshot", registry.err)
	case err != nil:
		return storage.DataError(data.Dir, "cannot start Raft: %w", err)
	}
	n.raft, n.servers, n.leadership = started, servers.NewConfiguration(data.ID, started, n.caller),
		servers.NewLeadership(data.ID, started)
	r.lifecycle.atRelease(r.stopRaft)
	n.transport.HoldFor(started)
	return nil
}

// raftStores returns the stores for Raft, wrapped by the watches for disks that hang, fail or are full.
func raftStores(r *Replica) (raft.LogStore, raft.StableStore) {
	stores, hooks := r.disk.stores, r.cfg.hooks
	below := stores.Log
	if hooks.wrapLog != nil {
		below = hooks.wrapLog(below)
	}
	if hooks.limits != (storage.LogLimits{}) {
		stores.Counted.Limits = hooks.limits
	}
	dir := r.disk.data.Dir
	disk := &storage.DiskWatch{
		Dir:       dir,
		Failed:    r.fail,
		Limit:     storage.WriteLimit,
		Space:     stores.Space,
		SoleVoter: func() bool { return isSoleVoter(r.network.transport) },
	}
	t := r.network.transport
	t.Disk, t.Log, t.Votes, t.Incoming.Dir = disk, stores.Log, stores.Stable, dir
	watched := hooks.watched(&storage.WatchedLog{LogStore: r.measures.Log(below), DiskWatch: disk})
	stores.RaftLog = watched
	return &storage.SpaceGuard{
			LogStore: &storage.TruncationWatch{LogStore: watched, Dir: dir, Failed: r.fail, Space: stores.Space},
			Space:    stores.Space,
		},
		&storage.WatchedStable{StableStore: stores.Stable, DiskWatch: disk, Voted: r.network.elections.Voted}
}

// isSoleVoter reports whether this replica is the only voter, so that it elects itself. It returns false while Raft
// starts.
func isSoleVoter(t *wire.Transport) bool {
	server := t.Holder.Server.Load()
	if server == nil {
		return false
	}
	voters := 0
	for _, s := range server.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters == 1
}

// format returns the format of log entries that is in force, as far as this replica has applied the log.
func (r *Replica) format() journal.FormatAt {
	at := r.reads.FreshAsOf() // before the format, which may only be newer
	return journal.FormatAt{Format: r.dispatcher.registry.Head().Format(), At: at}
}

// noteLeaders counts the leaders, and clears what the heartbeats of the last one have shown, until the context ends.
func noteLeaders(ctx context.Context, v *view.View, count prometheus.Counter) error {
	for ctx.Err() == nil {
		term := v.Term()
		if term.HasLeader() {
			count.Inc()
		}
		v.Port.Book.ResetHeartbeats()
		select {
		case <-term.Over:
		case <-ctx.Done():
		}
	}
	return nil
}
