package report

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// RaftStats reports this replica's Raft state. It implements peers.Local.
type RaftStats struct {
	*servers.Configuration
	Data        *storage.DataPath
	Log         raft.LogStore
	Raft        *raft.Raft
	Terms       *servers.Leadership
	Applied     *await.Progress
	Divergences *atomic.Int64
	Reads       *reads.Reads
	Port        *port.Port
	Disk        *storage.DiskWatch
	Keys        *keys.Store
}

// ClusterID implements peers.Local.
func (l *RaftStats) ClusterID() string { return l.Data.Cluster() }

// Stats implements peers.Local.
func (l *RaftStats) Stats() peers.Stats {
	term, cluster := l.Terms.Term(), l.Data.Cluster()
	led, _ := term.Established()
	return peers.Stats{
		ID:            l.Data.ID,
		Cluster:       cluster,
		HasState:      cluster != "",
		LastIndex:     l.Raft.LastIndex(),
		LastTerm:      raftnet.LastTerm(l.Raft),
		AppliedIndex:  l.AppliedIndex(),
		LastContactMS: l.LastContactMS(),
		Leader:        term.Own,
		LedMS:         led.Milliseconds(),
		Divergences:   l.Divergences.Load(),
		WriteMS:       l.Disk.WriteTime().Milliseconds(),
		TLS:           l.Port.DescribeTLS(),
		Key:           l.Keys.Get(cluster).Members.Primary(),
	}
}

// LastContactMS returns how stale this replica may be in milliseconds, or -1 if it has not caught
// up since it started.
func (l *RaftStats) LastContactMS() int64 {
	if age := l.Reads.Age(); age >= 0 {
		return age.Milliseconds()
	}
	return -1
}

// AppliedIndex returns the index of the last log entry that the registry has applied. Raft's
// AppliedIndex can be ahead of that, because Raft counts an entry as soon as it is queued for the
// FSM.
func (l *RaftStats) AppliedIndex() uint64 {
	return appliedIndex(l.Raft.AppliedIndex(), l.Applied.Load(), l.Log.GetLog)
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
