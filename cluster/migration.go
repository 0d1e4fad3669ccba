package cluster

import (
	"context"
	"net/netip"

	"github.com/raftlookupd/raftlookupd/cluster/internal/network"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/recovery"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/predecessor"
)

// Migration returns Config.Clients.Migration. If this process reopens the replica, it must pass the
// same value in the Network for the next Attach.
func (r *Replica) Migration() *predecessor.Migration { return r.cfg.Clients.Migration }

// runMigration runs the migration from nsqlookupds until ctx is canceled. If the data path is left
// over from a migration attempt that was rolled back, runMigration requests a restart.
func (r *Replica) runMigration(ctx context.Context) error {
	if r.Migration().Run(ctx, migratingCluster{r}) {
		r.membership.RequestRestart()
	}
	return nil
}

// PrepareRestart changes the data path as the migration requires before a restart. Call it after
// Close and before the next Attach. If the process exits before the call, the migration requests the
// same changes at the next start.
func (r *Replica) PrepareRestart() error {
	switch r.Migration().TakeVerdict() {
	case predecessor.Recover:
		_, err := recovery.RecoverOn(r.cfg.Host, r.cfg.DataPath, false, r.log)
		return err
	case predecessor.Abandon:
		kept, err := storage.Abandon(r.cfg.Host, r.cfg.DataPath)
		if err == nil {
			r.log.Info("kept a copy of the old data; delete it when the migration is complete", "path", kept)
		}
		return err
	}
	return nil
}

// migratingCluster implements predecessor.Cluster.
type migratingCluster struct{ r *Replica }

func (c migratingCluster) ID() string { return c.r.data.Cluster() }

func (c migratingCluster) ReplicaID() string { return c.r.data.ID }

func (c migratingCluster) Members() (ips []netip.Addr) {
	for _, m := range c.r.members.All() {
		if m.Alive && m.ID != c.r.data.ID && m.Cluster != "" && m.Cluster == c.ID() {
			ips = append(ips, network.GossipIP(m.Gossip))
		}
	}
	return ips
}

func (c migratingCluster) LostVoters() (voters []predecessor.Voter) {
	if c.r.terms.Term().HasLeader() {
		return nil
	}
	for _, id := range c.r.servers.OtherVoters() {
		known := c.r.peers.Get(id)
		voters = append(voters, predecessor.Voter{IP: network.GossipIP(known.Gossip), HTTP: known.HTTP})
	}
	return voters
}

func (c migratingCluster) Create(ctx context.Context, topic, channel string) error {
	if ready, _ := c.r.Ready(); !ready || !c.r.terms.Term().HasLeader() {
		// Fail without proposing, because each retry would leave another change in the journal.
		return api.ErrNoLeader
	}
	if topicExists, channelExists, _ := c.r.registry.State().Size(topic, channel); topicExists &&
		(channel == "" || channelExists) {
		return nil
	}
	return c.r.createIfValid(ctx, topic, channel)
}

// createIfValid creates a topic, or a channel of that topic if channel is not empty. createIfValid
// skips names that nsqlookupd accepts but nsqd does not.
func (r *Replica) createIfValid(ctx context.Context, topic, channel string) error {
	switch {
	case !fsm.ValidName(topic) || channel != "" && !fsm.ValidName(channel):
		return nil
	case channel == "":
		return r.Change(ctx, fsm.CreateTopic(topic))
	}
	return r.Change(ctx, fsm.CreateChannel(topic, channel))
}
