package findings

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// checkGossipKeys reports replicas that gossip has lost because their gossip keys differ. It blames the replica
// that differs from the most others, or all such replicas if there is a tie.
func (c *checker) checkGossipKeys() {
	lost := slices.DeleteFunc(c.withOtherGossipKeys(c.Status.ID), func(m api.Member) bool {
		return m.Health != api.HealthNotInGossip || c.explained[m.ID]
	})
	if len(lost) == 0 {
		return
	}
	most := 0
	for _, m := range c.members {
		most = max(most, len(c.withOtherGossipKeys(m.ID)))
	}
	for _, m := range c.members {
		others := c.withOtherGossipKeys(m.ID)
		// All members may have the same keys, if this replica was removed while it collected their reports.
		if len(others) == 0 || len(others) < most {
			continue
		}
		peer := others[0]
		c.add(api.Finding{
			Kind:  diag.KeyMismatch,
			Where: []string{m.Name},
			What: fmt.Sprintf("%s has a different gossip key than its peers: it uses %s, but %s uses %s",
				diag.Replica, diag.NameGossipKey(c.Reports[m.ID].GossipKeys...),
				peer.Name, diag.NameGossipKey(c.Reports[peer.ID].GossipKeys...)),
			Why: "the other replicas will be slow to notice if " + m.Name + " fails or changes its address",
			Do:  c.gossipKeyAdvice(m, peer),
		})
	}
	for _, m := range lost {
		c.explained[m.ID] = true
	}
}

// gossipKeyAdvice explains how to give m the keys of its peer. If either has none, m may instead be the
// first or the last replica of a rolling restart that adds or removes the flag.
func (c *checker) gossipKeyAdvice(m, peer api.Member) string {
	if len(c.Reports[m.ID].GossipKeys) > 0 && len(c.Reports[peer.ID].GossipKeys) > 0 {
		return fmt.Sprintf("give %[1]s the same -gossip-key-file as %[2]s, and run this on %[1]s: "+
			"`sudo systemctl reload raftlookupd`", m.Name, peer.Name)
	}
	return fmt.Sprintf("if you are adding or removing -gossip-key-file, continue: restart the remaining replicas with "+
		"that change, each once the previous one is ready; otherwise set that flag on %[1]s as it is on %[2]s, "+
		"and run this on %[1]s: `sudo systemctl restart raftlookupd`", m.Name, peer.Name)
}

// withOtherGossipKeys returns the members whose reported keys keep them from gossiping with a replica.
func (c *checker) withOtherGossipKeys(id string) []api.Member {
	own := c.Reports[id].GossipKeys
	return slices.DeleteFunc(slices.Clone(c.members), func(m api.Member) bool {
		theirs := c.Reports[m.ID].GossipKeys
		return own == nil || theirs == nil || (canDecrypt(own, theirs) && canDecrypt(theirs, own))
	})
}

// canDecrypt reports whether a replica with the first keys accepts the gossip of one with the second.
func canDecrypt(receiver, sender []string) bool {
	return slices.Contains(receiver, cmp.Or(sender...)) || (len(receiver) == 0 && len(sender) == 0)
}
