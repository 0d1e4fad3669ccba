package cluster

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// localStats reports this replica's Raft state. It implements peers.Local.
type localStats struct {
	*servers.Configuration
	data        *storage.DataPath
	log         raft.LogStore
	raft        *raft.Raft
	leadership  *servers.Leadership
	applied     *await.Progress
	divergences *atomic.Int64
	reads       *reads.Reads
	port        *port.Port
	disk        *storage.DiskWatch
	keys        *keys.Store
}

// ClusterID implements peers.Local.
func (l *localStats) ClusterID() string { return l.data.Cluster() }

// Stats implements peers.Local.
func (l *localStats) Stats() peers.Stats {
	term, cluster := l.leadership.Term(), l.data.Cluster()
	led, _ := term.Established()
	return peers.Stats{
		ID:            l.data.ID,
		Cluster:       cluster,
		HasState:      cluster != "",
		LastIndex:     l.raft.LastIndex(),
		LastTerm:      raftnet.LastTerm(l.raft),
		AppliedIndex:  l.appliedIndex(),
		LastContactMS: l.lastContactMS(),
		Leader:        term.Own,
		LedMS:         led.Milliseconds(),
		Divergences:   l.divergences.Load(),
		WriteMS:       l.disk.WriteTime().Milliseconds(),
		TLS:           l.port.DescribeTLS(),
		Key:           l.keys.Get(cluster).Members.Primary(),
	}
}

// lastContactMS returns how stale this replica may be in milliseconds, or -1 if it has not caught
// up since it started.
func (l *localStats) lastContactMS() int64 {
	if age := l.reads.Age(); age >= 0 {
		return age.Milliseconds()
	}
	return -1
}

// appliedIndex returns the index of the last log entry that the registry has applied. Raft's
// AppliedIndex can be ahead of that, because Raft counts an entry as soon as it is queued for the
// FSM.
func (l *localStats) appliedIndex() uint64 {
	return appliedIndex(l.raft.AppliedIndex(), l.applied.Load(), l.log.GetLog)
}

// appliedIndex computes the applied index to report, given the last index that Raft has queued for
// the FSM and the last index that the FSM has applied. Raft's internal entries, such as no-ops,
// never reach the FSM. If only such entries lie between the two indexes, the FSM is up to date and
// the result is the queued index. Otherwise the result is the applied index.
func appliedIndex(queued, applied uint64, read func(index uint64, entry *raft.Log) error) uint64 {
	for i := queued; i > applied; i-- {
		var entry raft.Log
		if err := read(i, &entry); err != nil || entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			return applied
		}
	}
	return max(queued, applied)
}

// stats returns the complete Stats that this replica sends to other replicas, including its report.
func (r *Replica) stats() peers.Stats {
	s := r.raftStats.Stats()
	ready, fault, reason := r.readiness()
	if !ready {
		s.Unready = reason
	}
	s.CommitMS = float64(r.measures.Commits.Median().Microseconds()) / 1000
	s.Report = r.reporter.Report()
	s.Report.Fault = fault
	s.Report.Conditions = append(r.cfg.Conditions.Active(), r.cfg.Errors.Repeated()...)
	s.Report.Conditions = append(r.disk.conditions(r.directory.Role(s.ID)), s.Report.Conditions...)
	s.Report.WithoutQuorum = cmp.Or(r.cfg.Mode, api.WithoutQuorumServe)
	s.Report.Commit = r.local.Commit()
	s.Report.PendingMS = s.Report.Commit.PendingMS
	// A replica that is still starting has a finding of its own, and one that is rejoining needs none.
	s.Report.Overlay = r.local.Alone() && r.journal.Applied.Load() > 0
	s.Report.LookupsFail = r.lookupsFail()
	if r.cfg.TLS != nil {
		s.Report.ClusterFrom = r.cfg.TLS.Leaf().NotBefore
	}
	s.RaftTimeoutMS = r.cfg.RaftTimeout.Milliseconds()
	s.RoundTripsMS = make(map[string]int64)
	if time.Since(r.reads.Started) < busyStart {
		return s
	}
	for _, id := range r.detector.Listed() {
		if ms := roundedUp(r.peers.RoundTrip(id)); ms > 0 {
			s.RoundTripsMS[id] = ms
		}
	}
	return s
}

// busyStart is how long a replica omits round-trip times from its stats after it starts. The
// process is busy during that time, so the times would reflect its load rather than the network.
const busyStart = 10 * time.Second

// roundedUp returns d in milliseconds, rounded up.
func roundedUp(d time.Duration) int64 { return int64((d + time.Millisecond - 1) / time.Millisecond) }
