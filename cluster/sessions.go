package cluster

import (
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/overlay"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// newOverlay returns nil unless the configuration wants an Overlay.
func newOverlay(r *Replica) *overlay.Overlay {
	if !r.cfg.Limits.Overlay {
		return nil
	}
	return &overlay.Overlay{
		Log:      r.log,
		Replica:  r.disk.data.ID,
		Journal:  r.journal,
		Registry: r.dispatcher.registry,
		// A full disk is no lack of a majority.
		Connected: func() bool { return r.disk.stores.Space.Full() != nil || r.reads.ConnectedToLeader() },
	}
}

// newSessions returns the list of sessions, which stays empty until Open returns.
func newSessions(r *Replica) *journal.Sessions {
	cfg := r.cfg.sessions()
	cfg.ReadsPending = r.overlay.On
	if l := r.cfg.Limits; l.Topics+l.ChannelsPerTopic+l.Registrations > 0 { // else each REGISTER would pay for it
		cfg.Admit = r.admit
	}
	return journal.NewSessions(cfg, r.journal, r.disk.stores.Space, func() fsm.Kind {
		return journal.EndOf(r.endFacts())
	})
}
