package membership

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
	// announceTimeout bounds the announcement to one replica. Before the receiver responds, it may
	// probe whether an earlier process of this replica is still running. The timeout is therefore
	// longer than such a probe takes.
	announceTimeout = 700 * time.Millisecond
	// announceRetry is how often a failed announcement is retried.
	announceRetry = 2 * time.Second
)

// Announcer tells the other replicas that this replica has started, by opening a connection to each
// of them and performing only the handshake.
//
// Each replica remembers the start history of the others. From that history it can tell when a peer
// runs on a data path that was copied or restored from an older version, and it rejects that peer
// in the handshake. See peers.Table.Meet.
type Announcer struct {
	Data    *storage.DataPath
	Port    *port.Port
	Peers   *peers.Table
	Members *gossip.Members
}

// Announce sends the handshake to all known replicas, and blocks for announceTimeout at most.
// Replicas that do not respond are ignored. If a replica rejects this data path, the cluster port
// calls port.Local.DataRejected.
func (a *Announcer) Announce() {
	var wg sync.WaitGroup
	for _, known := range a.Peers.All() {
		wg.Go(func() { a.announceTo(context.Background(), known.ID) })
	}
	wg.Wait()
}

// Run performs a handshake with a member when gossip reports that the member has
// restarted, or when the member's IP address is not cached. The handshake records the restart and
// the address in the peer table. Run runs until ctx is canceled.
func (a *Announcer) Run(ctx context.Context) error {
	t := time.NewTicker(announceRetry)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-a.Peers.NewStart:
		}
		var wg sync.WaitGroup
		for _, m := range a.Members.All() {
			known := a.Peers.Get(m.ID)
			if m.ID == a.Data.ID || !m.Alive || m.Cluster != a.Data.Cluster() || m.Cluster == "" ||
				!known.HasNewStart() && !a.Peers.LacksIP(m.ID) {
				continue
			}
			wg.Go(func() { a.announceTo(ctx, m.ID) })
		}
		wg.Wait()
	}
}

// announceTo performs one handshake with the replica that has the given ID.
func (a *Announcer) announceTo(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, a.Peers.ScaleTimeout(announceTimeout))
	defer cancel()
	if c, err := a.Port.Dial(ctx, port.KindCall, id); err == nil {
		_ = c.Close()
	}
}
