package findings

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// checkMissed reports the replicas that were removed automatically and have not been replaced.
func (c *checker) checkMissed() {
	turnover := c.Reports[c.Status.ID].Turnover
	for _, m := range c.members {
		if report, reported := c.Reports[m.ID]; reported && m.Name == c.leader {
			turnover = report.Turnover
		}
	}
	for _, missed := range turnover.Missed {
		// A replica that is running again is about to rejoin, or has a finding that says why it cannot.
		if slices.ContainsFunc(c.Status.Members, func(m api.Member) bool { return m.Name == missed.Name }) {
			continue
		}
		c.add(api.Finding{
			Kind:  diag.Missing,
			Where: []string{missed.Name},
			Since: missed.At.Truncate(time.Second),
			What:  diag.Replica + " is missing: it was removed automatically after it stopped",
			Why:   fmt.Sprintf("no replica has replaced %s; %s", missed.Name, c.impact()),
			Do: fmt.Sprintf("restart %[1]s, and it rejoins: `sudo systemctl restart raftlookupd`; "+
				"if %[1]s is gone for good, start a new replica or confirm the removal: `lookupctl remove %[2]s`",
				missed.Name, diag.Quote(missed.Name)),
		})
	}
}
