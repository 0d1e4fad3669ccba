package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

const (
	// announceTimeout bounds the announcement to one replica. It is longer than a probe takes, because that replica may
	// first have to ask whether an earlier start of this one still answers.
	announceTimeout = 700 * time.Millisecond
	// announceRetry is the time between two attempts to announce this start to a replica.
	announceRetry = 2 * time.Second
)

// announcer opens a connection to each other replica just for the sake of the handshake.
//
// Replicas remember each other's starts. They can therefore detect a data path that was copied or
// replaced by an older one, and reject it in the handshake. See peers.Table.Meet.
type announcer struct {
	data    *storage.DataPath
	port    *port.Port
	peers   *peers.Table
	members *gossip.Members
}

// announce announces this start to all known replicas. It returns the error that comes from refused
// if one of them refuses the data path. It blocks for announceTimeout at most, and ignores replicas
// that do not answer.
func (a *announcer) announce() {
	var wg sync.WaitGroup
	for _, known := range a.peers.All() {
		wg.Go(func() { a.announceTo(context.Background(), known.ID) })
	}
	wg.Wait()
}

// announceToMembers announces this start to each replica of this cluster for which gossip reports a
// new start, or whose IP address is not known. The greeting also records these in the book.
// announceToMembers runs until the context ends.
func (a *announcer) announceToMembers(ctx context.Context) error {
	t := time.NewTicker(announceRetry)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-a.peers.NewStart:
		}
		var wg sync.WaitGroup
		for _, m := range a.members.All() {
			known := a.peers.Get(m.ID)
			if m.ID == a.data.ID || !m.Alive || m.Cluster != a.data.Cluster() || m.Cluster == "" ||
				!known.HasNewStart() && !a.peers.LacksIP(m.ID) {
				continue
			}
			wg.Go(func() { a.announceTo(ctx, m.ID) })
		}
		wg.Wait()
	}
}

// announceTo exchanges greetings with the replica that has the given id.
func (a *announcer) announceTo(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, a.peers.ScaleTimeout(announceTimeout))
	defer cancel()
	if c, err := a.port.Dial(ctx, port.KindCall, id); err == nil {
		_ = c.Close()
	}
}
