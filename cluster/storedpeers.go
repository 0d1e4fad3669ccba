package cluster

import (
	"context"
	"log/slog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// unstarted is the port.Local of a replica that is waiting for its disk. Its Hello is empty, because a replica
// must record a start before it announces one. The peers then neither judge its data path nor count it as alive.
type unstarted port.Peer

func (u unstarted) Self() port.Peer   { return port.Peer(u) }
func (unstarted) Hello() peers.Hello  { return peers.Hello{} }
func (unstarted) DataRejected(string) {}

// connectStoredPeers lets PeerChannels call the replicas of the stored registry until Raft attaches, with the
// addresses and keys in the data path. It accepts no connections.
func (n *Node) connectStoredPeers(stored *fsm.State) error {
	cfg, quiet := &n.settings, slog.New(slog.DiscardHandler)
	data, err := storage.OpenUnchanged(cfg.DataPath)
	if err != nil {
		return err
	}
	defer data.Close()
	data.Host = cfg.Host
	keyStore, err := keys.Open(data)
	if err != nil {
		return err
	}
	// An unreadable table is empty, and every call then fails.
	table, _ := peers.LoadTable(data, data.Cluster(), peers.TableConfig{RaftTimeout: cfg.RaftTimeout})
	self := unstarted{ID: data.ID, Cluster: data.Cluster()}
	dialer := port.New(port.Config{Host: cfg.Host, Local: self, Peers: table, Keys: keyStore, TLS: cfg.TLS, Log: quiet})
	to := &peerCaller{port: dialer, client: rpc.NewClient(dialer, table), table: table}
	for _, r := range stored.Replicas() {
		if r.ID != self.ID {
			to.ids = append(to.ids, r.ID)
		}
	}
	n.storedPeers.Store(to)
	n.tasks.run(func(ctx context.Context) error {
		// Regular calls keep the connections open, and tell the table which peers respond.
		for ctx.Err() == nil && n.replica.Load() == nil {
			rpc.GetEach[peers.Stats](ctx, to.client, to.ids, rpc.StatsPath)
			await.Sleep(ctx, openRetry)
		}
		dialer.Close()
		dialer.Wait()
		to.client.Close()
		return nil
	})
	return nil
}
