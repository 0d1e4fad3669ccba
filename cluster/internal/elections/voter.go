package elections

import (
	"log/slog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
)

// Config holds the dependencies of Succession and Access.
type Config struct {
	// ID is this replica's ID.
	ID         string
	Servers    *servers.Configuration
	Leadership *servers.Leadership
	Directory  *servers.Directory
	Peers      *peers.Table
	Client     *rpc.Client
	// Local describes this replica's log and disk.
	Local interface{ Stats() peers.Stats }
	// Elector starts an election on this replica. It may block while Raft's main loop is busy.
	Elector interface{ Elect() error }
	Log     *slog.Logger
}

// voter holds the state and methods for replacing a leader. Succession and Access both use it.
type voter struct {
	id         string
	servers    *servers.Configuration
	leadership *servers.Leadership
	directory  *servers.Directory
	peers      *peers.Table
	client     *rpc.Client
	local      interface{ Stats() peers.Stats }
	elector    interface{ Elect() error }
	log        *slog.Logger
}

func newVoter(cfg Config) voter {
	return voter{
		id:         cfg.ID,
		servers:    cfg.Servers,
		leadership: cfg.Leadership,
		directory:  cfg.Directory,
		peers:      cfg.Peers,
		client:     cfg.Client,
		local:      cfg.Local,
		elector:    cfg.Elector,
		log:        cfg.Log,
	}
}

// campaign logs why the leader must be replaced, and starts an election.
func (v *voter) campaign(why, leader string) {
	v.log.Warn(why+": starting an election", "leader", v.directory.NameOf(leader))
	if err := v.elector.Elect(); err != nil {
		v.log.Warn("cannot start an election", "error", err)
	}
}

// ownAnswer returns this replica's report on whether the leader is gone, along with the state of
// its own log.
func (v *voter) ownAnswer(ended bool) answer {
	mine := v.local.Stats()
	return answer{Ended: ended, LastIndex: mine.LastIndex, LastTerm: mine.LastTerm, Slow: mine.IsSlow()}
}
