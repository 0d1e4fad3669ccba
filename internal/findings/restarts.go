package findings

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// RestartLoop describes a replica that keeps restarting, as another replica observes it.
type RestartLoop struct {
	Starts   uint64 `json:"starts"`
	WithinMS int64  `json:"within_ms"`
}

// restartLoopOf returns the longest restart loop that any replica reports about the one with id.
func restartLoopOf(f Facts, id string) (loop RestartLoop, found bool) {
	for _, report := range f.Reports {
		if seen := report.RestartLoops[id]; seen.Starts > loop.Starts {
			loop = seen
		}
	}
	return loop, loop.Starts > 0
}

// checkRestartLoops reports replicas that keep restarting. Each single start is excused while the
// replica catches up, so no other check notices them.
func (j *judge) checkRestartLoops() {
	for _, m := range j.members {
		loop, found := restartLoopOf(j.Facts, m.ID)
		if !found || j.known[m.ID] {
			continue
		}
		j.known[m.ID] = true
		within := lasting(time.Duration(loop.WithinMS) * time.Millisecond)
		j.add(api.Finding{
			Severity: api.Problem,
			Kind:     Restarting,
			Where:    []string{m.Name},
			What:     fmt.Sprintf("%s keeps restarting: %d starts in %s", m.Name, loop.Starts, within),
			Why:      "it may be running out of memory, crashing or failing a health check; " + j.effect(),
			Do: fmt.Sprintf("find out why it exits, and raise its memory limit if it is OOM-killed; on %s: "+
				"`journalctl -u raftlookupd -n 50`; in Kubernetes: `kubectl describe pod %s`", m.Name, Quote(m.Name)),
		})
	}
}
