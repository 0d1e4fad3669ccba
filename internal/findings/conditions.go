package findings

import (
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// checkConditions turns the conditions that replicas report into findings.
func (c *checker) checkConditions() {
	for _, m := range c.Status.Members {
		if m.Health == api.HealthOtherCluster {
			continue
		}
		explained := c.explained[m.ID]
		for _, condition := range c.Reports[m.ID].Conditions {
			if explained && (condition.Kind == diag.RestartBlocked || condition.Kind == diag.RepeatedErrors) {
				// These two kinds of condition are probably symptoms of a cause that is already
				// reported, such as an expired certificate or a full disk.
				continue
			}
			c.explained[m.ID] = c.explained[m.ID] || condition.RootCause
			where, what := m.Name, condition.What
			if i := slices.IndexFunc(c.Status.Members, condition.IsAboutLinkTo); i >= 0 {
				where, what = c.Status.Members[i].Name, strings.ReplaceAll(what, diag.Replica, m.Name)
			}
			c.add(api.Finding{
				Severity: condition.Severity,
				Kind:     condition.Kind,
				Where:    []string{where},
				What:     what,
				Why:      strings.ReplaceAll(condition.Why, diag.Replica, m.Name),
				Do:       strings.ReplaceAll(condition.Do, diag.Replica, diag.Quote(m.Name)),
			})
		}
	}
}
