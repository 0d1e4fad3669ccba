package doctor

import (
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

const kindStranded = "nsqd_stranded"

// checkStranded names the nsqds whose only replicas are down or have been removed. The cluster lists them for
// the grace period, and reports them as offline only after that.
func (c *Cluster) checkStranded() []Finding {
	isUp := make(map[string]bool)
	for _, m := range c.Status.Members {
		if c.Status.SharesHTTPAddress(m.ID) { // Behind a load balancer, nsqds move to another replica by themselves.
			return nil
		}
		isUp[m.Name] = isUp[m.Name] || m.Alive
	}
	var stranded []string
	for _, n := range c.Nsqds {
		mayWork := func(s api.Session) bool {
			up, isMember := isUp[s.Replica]
			// A replica that the status lacks has just joined, or has been removed and has left orphans.
			return up || (!isMember && !s.Orphan)
		}
		if len(n.Sessions) > 0 && !slices.ContainsFunc(n.Sessions, mayWork) {
			stranded = append(stranded, client.RegisteredProducer(n).DisplayName())
		}
	}
	// Without a leader, this replica may be the one that is cut off.
	if len(stranded) == 0 || c.Status.Leader == "" {
		return nil
	}
	return []Finding{{
		Severity: api.Warning,
		Kind:     kindStranded,
		What: fmt.Sprintf("%s connected only to replicas that are down: %s",
			nsqdsAre(len(stranded)), output.Abbreviate(stranded, maxNames)),
		Why: "unless such an nsqd reaches another replica, it creates new topics without their channels, " +
			"and soon disappears from lookups",
		Do: "while the nsqds are still listed, connect them to the other replicas: `lookupctl enroll --all --keep`",
	}}
}
