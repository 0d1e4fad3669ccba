package duties

import (
	"context"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// KnownFormat is the newest log entry format that this version supports.
const KnownFormat = fsm.MaxFormat

// RaiseEvery is how often the leader tries to raise the log entry format. The interval is short so
// that the cluster leaves format 0 quickly. In that format, the nsqds of a failed replica disappear
// from lookups.
const RaiseEvery = 200 * time.Millisecond

// serverFormat is the newest log entry format that a server supports.
type serverFormat struct {
	format uint64
	// current is true if the server is alive and has not restarted since it reported the format.
	current bool
}

// formatToRaise returns the newer format that the cluster can switch to now, or 0 if there is none.
// Every server must support the format, because a replica stops at a log entry that it cannot
// decode.
func formatToRaise(inForce uint64, servers []serverFormat) uint64 {
	common := uint64(KnownFormat)
	for _, s := range servers {
		if !s.current {
			return 0
		}
		common = min(common, s.format)
	}
	if len(servers) == 0 || common <= inForce {
		return 0
	}
	return common
}

// serverFormat returns the format that the server with the given ID supports.
func (l *Leader) serverFormat(id string) serverFormat {
	if id == l.data.ID {
		return serverFormat{KnownFormat, true}
	}
	known := l.peers.Get(id)
	m, _ := l.members.Get(id)
	return serverFormat{known.Format, formatIsCurrent(known, m) && l.detector.LivenessOf(id).State == peers.Alive}
}

// formatIsCurrent reports whether the format in a replica's record can still be trusted. The record
// is stale if gossip reports a later incarnation, because the replica may have restarted with a
// different version.
func formatIsCurrent(known peers.Record, m gossip.Member) bool {
	return !m.Alive || m.Incarnation <= known.Incarnation
}

// raiseFormat switches the cluster to a newer log entry format as soon as every server supports it.
// It runs until ctx is canceled.
func (l *Leader) raiseFormat(ctx context.Context) {
	look := func(time.Duration) {
		inForce := l.registry.Head().Format()
		if inForce >= KnownFormat {
			return
		}
		var servers []serverFormat
		for id := range l.servers.All() {
			servers = append(servers, l.serverFormat(id))
		}
		if format := formatToRaise(inForce, servers); format > 0 {
			l.raise(ctx, format)
		}
	}
	look(0)
	await.Tick(ctx, RaiseEvery, look)
}

func (l *Leader) raise(ctx context.Context, format uint64) {
	ctx, cancel := context.WithTimeout(ctx, journal.MaxCommitWait)
	defer cancel()
	if err := l.apply(fsm.EncodeCommands(fsm.RaiseFormat(format)))(ctx); err != nil {
		l.log.Warn("failed to raise the log format; will retry",
			"format", format, "error", err)
		return
	}
	l.log.Info("raised the log format, which every replica now supports", "format", format)
}

// tooOld returns why a replica is too old to join, or "" if it may join. The format argument is the
// newest log entry format that the replica supports, and inForce is the format that the cluster
// uses.
func tooOld(format, inForce uint64, version string) string {
	switch {
	case format == 0: // Release 0.1.0 reports no format.
		return fmt.Sprintf("its version (%s) cannot join a cluster that runs this version: upgrade it to 0.2.0 first",
			version)
	case format >= inForce:
		return ""
	}
	return fmt.Sprintf("its version (%s) supports log formats up to %d, but the cluster uses format %d: upgrade it",
		version, format, inForce)
}
