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
	// formationLog is how often the log repeats what this replica waits for.
	formationLog = 10 * time.Second
)

// Form waits until this replica is part of a cluster. Either the leader of an existing one adds it, or it forms a new
// one with the other replicas that expect that. Form returns when that is done or the context ends.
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
			m.log.Log(ctx, reason.level(), "waiting to be part of a cluster: "+reason.reason)
			logged, since = reason.reason, time.Now()
		}
		if !await.Sleep(ctx, FormationPoll) {
			return nil
		}
	}
	return nil
}

// tryForming forms a cluster if it is up to this replica. It returns "" when that is done, and otherwise why not.
func (m *Membership) tryForming(ctx context.Context) string {
	m.deciding.Lock()
	defer m.deciding.Unlock()
	if m.raft.LastIndex() == 0 { // otherwise the cluster is formed, and only the identity has to be written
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

// Bootstrap writes the first log entry of a new cluster with the given voters. It returns an error if another cluster
// has added this replica meanwhile. The new cluster's id is durable before the entry, and is used again after a crash
// between the two.
func (m *Membership) Bootstrap(servers []raft.Server) error {
	m.forming.Lock()
	defer m.forming.Unlock()
	if cluster := m.data.Cluster(); cluster != "" {
		return alreadyIn(cluster)
	}
	// An existing id is written again, because the write that brought it may have failed half-way.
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

// Invited is called when a replica of the given cluster connects to this one. It makes this replica part of that
// cluster, or returns an error if that may not be.
func (m *Membership) Invited(cluster string) error {
	m.forming.Lock()
	defer m.forming.Unlock()
	i := invitation{from: cluster, own: m.data.Cluster(), left: m.left.Load()}
	if join, err := i.decide(); !join {
		return err
	}
	return m.BecomeMember(cluster, storage.Admitted)
}

// invitation has the values that decide whether this replica may become part of a cluster that has contacted it.
type invitation struct {
	from string // the id of that cluster
	own  string // the id of this replica's own cluster, "" for none
	left bool   // this replica has left its cluster and was not told to join another
}

// decide returns true if this replica is to become part of the cluster. It returns no error if it is part of it
// already.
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

// BecomeMember makes this replica, which has no cluster yet, part of the given one. as is the phase that it enters.
// That is durable before this replica accepts anything from the cluster.
func (m *Membership) BecomeMember(cluster string, as storage.Phase) error {
	if err := m.data.Enter(as, func(me *storage.Identity) { me.Cluster = cluster }); err != nil {
		return err
	}
	m.background.Go(func() { _ = m.peers.Save() }) // it was not saved before, because it belongs to a cluster
	m.port.DropUnauthenticated()                   // over which it was a newcomer
	m.log.Info("part of a cluster now", "cluster", cluster)
	m.gossip.UpdateSoon()
	return nil
}
