package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// WaitingFor returns why this replica is not part of a cluster, or not of the one that it was told to join. It returns
// "" if nothing is missing. It does not block.
func (m *Membership) WaitingFor() string {
	if m.data.Cluster() == "" || m.data.Identity().Phase == storage.Forming {
		return m.waiting.Load().reason
	}
	s := situation{
		cluster:   m.data.Cluster(),
		removed:   m.servers.Removed(),
		hasLeader: m.leadership.Term().HasLeader(),
		seesOther: m.SeesOtherCluster(),
		otherKeys: m.port.KeysDiffer(),
	}
	s.catchingUp = s.removed && s.hasLeader && m.journal.Applied.Load() == 0
	if s.seesOther {
		s.joinsOther = m.JoinsOtherCluster()
	}
	return s.waitsFor()
}

// situation describes a replica that has been part of a cluster.
type situation struct {
	cluster    string
	removed    bool   // it is not a server of its cluster any more
	catchingUp bool   // removed only means that the entry which added it has not arrived yet
	hasLeader  bool   // it knows a leader of its cluster
	otherKeys  bool   // the others have other keys
	seesOther  bool   // it sees replicas of another cluster
	joinsOther string // the result of JoinsOtherCluster
}

// waitsFor returns what the replica is waiting for, or "".
func (s situation) waitsFor() string {
	switch {
	case s.catchingUp:
		return "it has joined a cluster, and is receiving its log"
	case s.removed:
		return "it was removed from its cluster, and waits for the leader to add it again; " +
			"to join another cluster, run lookupctl leave first"
	case !s.hasLeader && s.otherKeys:
		return "a leader; the other replicas of its cluster have other keys: if this one was away while they were replaced, move its data path away and start it again"
	case !s.seesOther:
		return ""
	case !s.hasLeader:
		return fmt.Sprintf(
			"a leader of its cluster, %.8s…; the replicas that it sees are of another: if its own is gone, "+
				"move its data path away and start it again", s.cluster)
	}
	return s.joinsOther
}

// JoinsOtherCluster returns a sentence for people if this replica has formed a cluster by itself despite -join, and ""
// if not. It does not check whether a replica answers at those addresses.
func (m *Membership) JoinsOtherCluster() string {
	if m.servers.SoleServer() && len(m.joinAddresses) > 0 {
		return m.wrongCluster()
	}
	return ""
}

// Refused reports whether the leader of the cluster that this replica is to join refuses to add it.
func (m *Membership) Refused() bool { return m.data.Cluster() == "" && m.waiting.Load().refused }

// wrongCluster says that this replica is not part of the cluster at its -join addresses, and what to do about it.
func (m *Membership) wrongCluster() string {
	how := "to join that one: lookupctl join ADDRESS"
	if err := m.canRestartBlank(); err != nil {
		how = err.Error()
	}
	return fmt.Sprintf(
		"it is the only replica of its own cluster, %.8s…, and those at its -join addresses are of another: %s",
		m.data.Cluster(), how)
}

// joinMissing is added for a replica that is to form a cluster with others but has no address to look for them.
const joinMissing = "; -join is missing, so this replica does not look for the others: start it with -join and their gossip addresses"

// missingReplicas says how many of the expected replicas are missing for a new cluster. with are those that are there,
// this replica included. looks says that this replica has addresses to look for others.
func missingReplicas(with []gossip.Member, expect int, looks bool) string {
	why := fmt.Sprintf("%d of %d seen (%s), waiting for %d more", len(with), expect, names(with), expect-len(with))
	if !looks {
		why += joinMissing
	}
	return why
}

// duplicateName returns which two of the replicas have the same name, so that they cannot form a cluster, or "". with
// is sorted by name.
func duplicateName(with []gossip.Member) string {
	for i, m := range with[:max(0, len(with)-1)] {
		if next := with[i+1]; next.Name == m.Name {
			return fmt.Sprintf("two replicas are called %s (at %s and %s): start each with a -name of its own",
				m.Name, m.Gossip, next.Gossip)
		}
	}
	return ""
}

// nothingToJoin says what is missing for a replica that joins a cluster but does not form one, as long as it sees no
// cluster. addresses are those where it looks for others, and others the living replicas that it sees.
func nothingToJoin(addresses []string, others []gossip.Member) string {
	expecting := slices.ContainsFunc(others, func(m gossip.Member) bool { return m.Expect > 0 && !m.Reader })
	switch {
	case len(others) > 0 && !expecting:
		return fmt.Sprintf(
			"%s and this replica see each other, but none is part of a cluster, and none is to form one: "+
				"for a new cluster start those that vote with -bootstrap-expect and their number", names(others))
	case len(addresses) > 0:
		return "no replica of a cluster is seen yet at " + strings.Join(addresses, ", ")
	}
	return "it only joins clusters, and knows none: name one with lookupctl join ADDRESS, or start it again with -join"
}
