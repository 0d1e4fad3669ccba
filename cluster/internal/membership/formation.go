package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// FormationPoll is how often Form checks whether this replica can become part of a cluster.
	FormationPoll = 300 * time.Millisecond
	// formationLog is the interval between log messages that say what this replica is waiting for.
	formationLog = 10 * time.Second
)

// Form blocks until this replica belongs to a cluster, or ctx is canceled. Either the leader of an
// existing cluster adds this replica, or it bootstraps a new cluster with the other founders.
func (m *Membership) Form(ctx context.Context) error {
	var logged string
	var since time.Time
	var asks admissionPoller
	defer m.waiting.Store(new(waitReason))
	for m.data.Cluster() == "" || m.data.Identity().Phase == storage.Forming {
		why := m.tryForming(ctx)
		if why == "" {
			return nil
		}
		if wrong := m.gossip.JoinProblem(); wrong != "" {
			why += "; " + wrong
		}
		reason := waitReason{reason: why}
		if seesOtherCluster(m.reachedMembers(), "") && !m.left.Load() {
			reason = asks.ask(ctx, m, why)
		}
		m.waiting.Store(&reason)
		if reason.reason != logged || time.Since(since) >= reason.logEvery() {
			m.log.Log(ctx, reason.level(), "waiting to join a cluster: "+reason.reason)
			logged, since = reason.reason, time.Now()
		}
		if !await.Sleep(ctx, FormationPoll) {
			return nil
		}
	}
	return nil
}

// tryForming bootstraps a cluster if that is this replica's job. The result is "" on success.
// Otherwise it describes what the replica is waiting for.
func (m *Membership) tryForming(ctx context.Context) string {
	m.deciding.Lock()
	defer m.deciding.Unlock()
	// If the log has an entry, the bootstrap is done and only the identity remains to be written.
	if m.raft.LastIndex() == 0 {
		why, founders := findFounders(m.meta(), m.gossip.Addresses(), m.reachedMembers())
		switch objection := m.Objection(); {
		case founders != nil && objection != "":
			return objection
		case founders != nil:
		case clusterMayExist(m.seeds.Survey()) == "" && m.isFirst(ctx):
			m.log.Info("nsqlookupd runs on all other machines: forming the cluster alone")
			founders = []gossip.Member{{Meta: m.meta()}}
		default:
			return m.explainMigration(ctx, why)
		}
		servers, why := firstVoters(m.data.ID, founders, func(id string) (peers.Stats, error) {
			return m.client.Stats(ctx, id)
		})
		if why != "" {
			return why
		}
		if err := m.Bootstrap(servers); err != nil {
			return err.Error()
		}
		m.log.Info("formed a cluster", "replicas", names(founders))
	}
	if err := m.BecomeMember(m.data.Identity().Cluster, storage.Member); err != nil {
		return err.Error()
	}
	return ""
}

func names(ms []gossip.Member) string {
	var list []string
	for _, m := range ms {
		list = append(list, m.Name)
	}
	return strings.Join(list, ", ")
}

// Bootstrap writes the first log entry of a new cluster with the given voters. It fails if another
// cluster has added this replica in the meantime. The new cluster ID is made durable before the
// entry, and is reused after a crash between the two writes.
func (m *Membership) Bootstrap(servers []raft.Server) error {
	m.forming.Lock()
	defer m.forming.Unlock()
	if cluster := m.data.Cluster(); cluster != "" {
		return alreadyIn(cluster)
	}
	// Write the cluster ID even if there already is one, because the earlier write may have failed
	// halfway.
	err := m.data.Enter(storage.Forming, func(me *storage.Identity) {
		me.Cluster = cmp.Or(me.Cluster, storage.RandomID())
	})
	if err != nil {
		return err
	}
	err = m.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error()
	if err == nil {
		m.data.Formed()
	}
	return err
}

// Invited is called when a replica of the given cluster connects to this one. Invited makes this
// replica a member of that cluster, or returns an error that explains why it cannot join.
func (m *Membership) Invited(cluster string) error {
	m.forming.Lock()
	defer m.forming.Unlock()
	i := invitation{from: cluster, own: m.data.Cluster(), left: m.left.Load()}
	if join, err := i.decide(); !join {
		return err
	}
	return m.BecomeMember(cluster, storage.Admitted)
}

// invitation holds the facts that decide whether this replica may join a cluster that has contacted
// it.
type invitation struct {
	// The from field is the ID of the inviting cluster.
	from string
	// own is the ID of this replica's cluster, or "".
	own string
	// left is true if this replica has left its cluster and has not been told to join another.
	left bool
}

// decide reports whether this replica should join the inviting cluster. If the replica is a member
// already, decide returns false and no error.
func (i invitation) decide() (join bool, err error) {
	switch {
	case i.own == i.from:
		return false, nil
	case i.own != "":
		return false, alreadyIn(i.own)
	case i.left:
		return false, errors.New("this replica has left its cluster, and was not told to join another")
	}
	return true, nil
}

func alreadyIn(cluster string) error {
	return fmt.Errorf("this replica is already part of cluster %.8s…", cluster)
}

// BecomeMember durably records that this replica, which had no cluster, now belongs to the given
// one. It also records the replica's new phase. BecomeMember must return before the replica accepts
// anything from that cluster.
func (m *Membership) BecomeMember(cluster string, phase storage.Phase) error {
	if err := m.data.Enter(phase, func(me *storage.Identity) { me.Cluster = cluster }); err != nil {
		return err
	}
	// Save the peer table now, because it is not saved while a replica has no cluster.
	m.background.Go(func() { _ = m.peers.Save() })
	// Close the unauthenticated connections that were allowed while this replica had no cluster.
	m.port.DropUnauthenticated()
	m.log.Info("joined a cluster", "cluster", cluster)
	m.gossip.UpdateSoon()
	return nil
}
