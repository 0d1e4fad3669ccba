package doctor

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// Given is the response from an address that the operator gave. Status is nil if Err is set.
type Given struct {
	Address string
	Status  *api.Status
	Err     error
}

// withOutsiders returns the cluster's findings, and those about the given replicas that are not part of
// it. The cluster cannot report a replica that has never reached it.
func (c *Cluster) withOutsiders() []Finding {
	all := slices.Clone(c.Status.Findings)
	migration := slices.IndexFunc(all, func(f Finding) bool {
		return f.Kind == diag.Voters && f.Severity == api.Note
	})
	for _, g := range c.Given {
		s := g.Status
		if g.Err != nil || s.ID == c.Status.ID || (s.Role != api.RoleNone && s.ClusterID == c.Status.ClusterID) {
			continue
		}
		if migration >= 0 {
			all[migration].Do = "do not replace another nsqlookupd until " + s.Name + " has joined"
		}
		for _, f := range c.whyOutside(g) {
			isSame := func(known Finding) bool { return known.Kind == f.Kind && slices.Contains(known.Where, s.Name) }
			if slices.Contains(f.Where, s.Name) && !slices.ContainsFunc(all, isSame) {
				f.Do = output.WithFlags(f.Do, func(args []string) []string {
					if args[0] != "join" {
						return nil
					}
					// Sent to another replica, join would move the wrong one.
					return []string{"--addr", diag.Quote(g.Address)}
				})
				all = append(all, f)
			}
		}
	}
	return all
}

// whyOutside returns the findings about a replica that is not part of the cluster.
func (c *Cluster) whyOutside(g Given) []Finding {
	if g.Status.Role == api.RoleNone {
		return g.Status.Findings
	}
	return []Finding{{
		Severity: api.Problem,
		Kind:     diag.NoCluster,
		Where:    []string{g.Status.Name},
		What:     g.Status.Name + " at " + g.Address + " is not in the same cluster as " + c.Status.Name,
		Why:      "the clusters have separate registries, and a command may reach either one",
		Do:       "correct --addr, or " + diag.MergeAdvice,
	}}
}
