package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// If more replicas are waiting than -bootstrap-expect requires, two of them may each see enough
// founders and believe that they have the smallest ID. Three rules let only one of them bootstrap:
//
//   - A founder durably pledges itself to a replica before that replica writes the first entry.
//   - A founder awaits every replica that has its pledge, and every other founder that it knows.
//     Nobody bootstraps a cluster with that founder but without a replica that it awaits.
//   - A replica objects to any other bootstrap during and after its own.
//
// If two sets of founders overlap, the replica that gets the later pledge must therefore ask its
// rival, which either objects or in turn has to ask back. Replicas are awaited by name, so one that
// has lost its data path is replaced by its successor.

// maxPledges bounds the number of replicas that a founder pledges itself to.
const maxPledges = 32

// Consent returns this replica's objection to bootstrapping a cluster, and the replicas that it
// awaits. If the ID of a founder is given, Consent first pledges this replica to that founder, which
// blocks on the disk.
func (m *Membership) Consent(founder string) (objection string, awaits []string) {
	if founder != "" {
		if err := m.pledge(founder); err != nil {
			return err.Error(), nil
		}
	}
	// Check for a cluster last, because joining one erases the pledges.
	objection, awaits = m.objection(), m.awaits()
	if cluster := m.Data.Cluster(); cluster != "" {
		objection = alreadyIn(cluster).Error()
	}
	return objection, awaits
}

// pledge durably records that the replica with the given ID may bootstrap a cluster that includes
// this one.
func (m *Membership) pledge(id string) error {
	name, pledged := m.Peers.Name(id), m.Data.Identity().Pledged
	switch {
	case name == "":
		return errors.New("it does not know the replica that asks")
	case slices.Contains(pledged, name):
		return nil
	case len(pledged) >= maxPledges:
		return fmt.Errorf("%d other replicas have tried to form a cluster with it: stop it and %s",
			len(pledged), diag.MoveDataFiles)
	}
	return m.Data.Update(func(me *storage.Identity) { me.Pledged = append(slices.Clone(me.Pledged), name) })
}

// awaits returns the names of the replicas without which this one must not found a cluster.
func (m *Membership) awaits() []string {
	awaited := slices.Clone(m.Data.Identity().Pledged)
	for _, other := range slices.Concat(m.livingOthers(), m.Seeds.Survey().Responders()) {
		if other.IsFounder() {
			awaited = append(awaited, other.Name)
		}
	}
	slices.Sort(awaited)
	return slices.Compact(awaited)
}

// missingFounder returns why a bootstrap must wait for one of the replicas that a founder awaits, or
// "" if all of them are among the members, alive and without a cluster.
func missingFounder(founder string, awaited []string, members []gossip.Member) string {
	for _, name := range awaited {
		isThere := func(m gossip.Member) bool { return m.Name == name && m.Alive && m.Cluster == "" }
		if !slices.ContainsFunc(members, isThere) {
			return fmt.Sprintf("%[1]s may be forming a cluster with %[2]s, and does not respond: start %[1]s; "+
				"if it is gone for good, stop %[2]s, %[3]s and start it again", name, founder, diag.MoveDataFiles)
		}
	}
	return ""
}
