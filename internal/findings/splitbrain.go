package findings

import (
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Stray is a former member of the reporting replica's cluster that now runs under the same ID in
// another cluster. Only "raftlookupd recover" moves an ID to another cluster, so an unrelated cluster
// that merely reuses an address is never mistaken for a stray.
type Stray struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// strays returns the strays that any member reports.
func (c *checker) strays() []Stray {
	var all []Stray
	for _, m := range c.members {
		for _, stray := range c.Reports[m.ID].Strays {
			if !slices.Contains(all, stray) {
				all = append(all, stray)
			}
		}
		inGossip := slices.ContainsFunc(c.Status.Members, func(other api.Member) bool {
			return other.Health == api.HealthOtherCluster && other.Name == m.Name
		})
		stray := Stray{ID: m.ID, Name: m.Name}
		if c.leader == "" && !m.Alive && inGossip && !slices.Contains(all, stray) {
			all = append(all, stray)
		}
	}
	return all
}

// checkSplitBrain reports replicas that raftlookupd recover has separated from this cluster.
func (c *checker) checkSplitBrain() {
	var names []string
	for _, stray := range c.strays() {
		c.explained[stray.ID] = true
		names = append(names, stray.Name)
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	self := api.Member{ID: c.Status.ID, Name: c.Status.Name}
	if c.leader == "" {
		c.add(api.Finding{
			Severity: api.Problem,
			Kind:     NoCluster,
			Where:    []string{self.Name},
			What: fmt.Sprintf("%s is still in the old cluster: %s %s now in another cluster",
				Replica, joinNames(names), isOrAre(len(names))),
			Why: c.impact(),
			Do: "if that cluster was recovered after losing its majority, this replica must rejoin it; " +
				c.resetAdvice(self),
		})
		return
	}
	c.add(api.Finding{
		Severity: api.Problem,
		Kind:     SplitBrain,
		Where:    names,
		What:     "split brain with " + Replica + ": one cluster became two after raftlookupd recover",
		Why:      "the two sides do not share changes, so a lookup may miss nsqds and topics",
		Do: "keep the side with the better registry, and do not run recover again; to compare them, on each side: " +
			"`lookupctl topics`; to keep this side, reset " + joinNames(names) + "; " +
			c.resetAdvice(api.Member{Name: joinNames(names)}),
	})
}
