package findings

import (
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Stray is a replica that used to be in the same cluster as the reporting one, and now runs under
// the same id in another cluster. Only raftlookupd recover keeps an id and changes its cluster, so
// an unrelated cluster that reuses an address is never a stray.
type Stray struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// strays returns the strays that any member reports.
func (j *judge) strays() []Stray {
	var all []Stray
	for _, m := range j.members {
		for _, stray := range j.Reports[m.ID].Strays {
			if !slices.Contains(all, stray) {
				all = append(all, stray)
			}
		}
		inGossip := slices.ContainsFunc(j.Status.Members, func(other api.Member) bool {
			return other.Health == api.HealthOtherCluster && other.Name == m.Name
		})
		stray := Stray{ID: m.ID, Name: m.Name}
		if j.leader == "" && !m.Alive && inGossip && !slices.Contains(all, stray) {
			all = append(all, stray)
		}
	}
	return all
}

// checkSplitBrain reports replicas that raftlookupd recover has separated from this cluster.
func (j *judge) checkSplitBrain() {
	var names []string
	for _, stray := range j.strays() {
		j.known[stray.ID] = true
		names = append(names, stray.Name)
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	self := api.Member{ID: j.Status.ID, Name: j.Status.Name}
	if j.leader == "" {
		j.add(api.Finding{
			Severity: api.Problem,
			Kind:     NoCluster,
			Where:    []string{self.Name},
			What: fmt.Sprintf("%s %s part of another cluster now, without %s",
				listed(names), are(len(names)), self.Name),
			Why: j.effect(),
			Do:  "if it was recovered after the loss of a majority, " + j.anew(self),
		})
		return
	}
	j.add(api.Finding{
		Severity: api.Problem,
		Kind:     SplitBrain,
		Where:    names,
		What:     fmt.Sprintf("split brain with %s: one cluster became two after raftlookupd recover", listed(names)),
		Why:      "the two sides do not share changes, so a lookup may miss nsqds and topics",
		Do: "keep the side with the better registry, and do not run recover again; to compare, on each side: " +
			"`lookupctl topics`; to keep this side, reset " + listed(names) + ": " +
			j.anew(api.Member{Name: listed(names)}),
	})
}
