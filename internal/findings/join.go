package findings

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// checkJoin reports the members that run without -join. A cluster with one voter is exempt, because it does not
// survive the loss of that voter's data whatever its settings.
func (c *checker) checkJoin() {
	var names []string
	for _, m := range c.members {
		if c.Reports[m.ID].NoJoin {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 || c.voting.Voters < 2 {
		return
	}
	c.add(api.Finding{
		Kind:  diag.NoJoin,
		Where: names,
		What:  diag.Replica + plural(len(names), " runs", " run") + " without -join",
		Why: "after a reinstallation or the loss of its data, such a replica may not find this cluster, " +
			"and by default it forms a separate one, whose lookups lack topics and channels",
		Do: fmt.Sprintf("restart %s%s, as docs/operations.md describes, and keep these settings: `%s`",
			joinNames(names), plural(len(names), "", " one at a time"),
			cmp.Or(JoinSettings(&c.Status), "-join=REPLICA,REPLICA,REPLICA -bootstrap-expect=3")),
	})
}

// JoinSettings returns the flags with which an emptied replica finds this cluster. The result is "" if the
// cluster has only one member, or if a member's address is unknown.
func JoinSettings(s *api.Status) string {
	var addresses []string
	for _, m := range membersOf(s) {
		if m.Addresses.Gossip == "" {
			return ""
		}
		addresses = append(addresses, m.Addresses.Gossip)
	}
	if len(addresses) < 2 {
		return ""
	}
	// With fewer than three, emptied replicas could form a second cluster while the others are unreachable.
	return fmt.Sprintf("-join=%s -bootstrap-expect=%d", strings.Join(addresses, ","), max(s.Voting.Voters|1, 3))
}
