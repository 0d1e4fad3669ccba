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

// KnownFormat is the newest format of log entries that this version knows.
const KnownFormat = fsm.MaxFormat

// RaiseEvery is how often the leader tries to raise the format. It is short, because in format 0 the nsqds of a replica
// that fails are unlisted.
const RaiseEvery = 200 * time.Millisecond

// serverFormat is the format of log entries that a server knows.
type serverFormat struct {
	format  uint64
	current bool // the server is alive and has not been started with another version since it said so
}

// formatToRaise returns the format that can be put in force now, or 0 for none. Every server has to know it, because a
// replica stops at a log entry of a kind that it does not know.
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

// serverFormat returns the format that the server with the given id knows.
func (l *Leader) serverFormat(id string) serverFormat {
	if id == l.data.ID {
		return serverFormat{l.knownFormat(), true}
	}
	known := l.peers.Get(id)
	m, _ := l.members.Get(id)
	return serverFormat{known.Format, formatIsCurrent(known, m) && l.detector.LivenessOf(id).State == peers.Alive}
}

// formatIsCurrent reports whether a replica's format in the book is still true. It is not if gossip reports a later
// start, because that may be one of another version.
func formatIsCurrent(known peers.Record, m gossip.Member) bool {
	return !m.Alive || m.Incarnation <= known.Incarnation
}

// raiseFormat puts each format of log entries in force once every server knows it, until the context ends.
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
		l.log.Warn("the format of log entries was not raised, and will be tried again",
			"format", format, "error", err)
		return
	}
	l.log.Info("raised the format of log entries, because every replica knows it", "format", format)
}

// tooOld returns why a replica that knows log entries up to the given format may not join the cluster, or "".
func tooOld(format, inForce uint64, version string) string {
	switch {
	case format == 0: // release 0.1.0
		return fmt.Sprintf("its version (%s) cannot be part of a cluster with this one: upgrade it to 0.2.0 first",
			version)
	case format >= inForce:
		return ""
	}
	return fmt.Sprintf("its version (%s) knows log entries up to format %d, and format %d is in force here: upgrade it",
		version, format, inForce)
}
