package findings

import (
	"fmt"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// restartLoopOf returns the longest restart loop that any replica reports about the given replica.
func restartLoopOf(f Facts, id string) (loop diag.RestartLoop, found bool) {
	for _, report := range f.Reports {
		if seen := report.RestartLoops[id]; seen.Starts > loop.Starts {
			loop = seen
		}
	}
	return loop, loop.Starts > 0
}

// checkRestartLoops reports replicas that keep restarting. The other checks miss such replicas,
// because those checks allow a grace period after every start.
func (c *checker) checkRestartLoops() {
	for _, m := range c.members {
		loop, found := restartLoopOf(c.Facts, m.ID)
		if !found || c.explained[m.ID] {
			continue
		}
		c.explained[m.ID] = true
		within := formatDuration(millis(loop.WithinMS))
		c.add(api.Finding{
			Kind:  diag.Restarting,
			Where: []string{m.Name},
			What:  fmt.Sprintf("%s keeps restarting: %d starts in %s", diag.Replica, loop.Starts, within),
			Why:   m.Name + " may be running out of memory, crashing or failing a health check; " + c.impact(),
			Do: fmt.Sprintf("%s; on Kubernetes, check why the pod exited: `kubectl describe pod %s`; "+
				"if %s was OOM-killed, raise its memory limit", readLogAdvice(m.Name), diag.Quote(m.Name), m.Name),
		})
	}
}
