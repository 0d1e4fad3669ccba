package report

import (
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

const (
	// A replica is in a restart loop after loopRestarts restarts within loopWindow. No documented
	// procedure needs that many restarts.
	loopRestarts = 5
	loopWindow   = 10 * time.Minute
	// minStableUptime is the shortest uptime that ends a restart loop.
	minStableUptime = 30 * time.Second
)

// restart records one observed restart of a replica.
type restart struct {
	at time.Time
	// number is the replica's total number of starts.
	number uint64
}

// restartLoop reports whether the restarts, oldest first, form a loop that has not ended. A loop
// ends once the replica has stayed up for twice the average interval between its restarts.
func restartLoop(restarts []restart, now time.Time) (diag.RestartLoop, bool) {
	if len(restarts) < loopRestarts {
		return diag.RestartLoop{}, false
	}
	first, last := restarts[0], restarts[len(restarts)-1]
	recent := last.at.Sub(restarts[len(restarts)-loopRestarts].at)
	if recent > loopWindow || now.Sub(last.at) >= max(minStableUptime, 2*recent/(loopRestarts-1)) {
		return diag.RestartLoop{}, false
	}
	return diag.RestartLoop{
		Starts:   last.number - first.number + 1,
		WithinMS: last.at.Sub(first.at).Milliseconds(),
	}, true
}

// restartTracker detects restarts of other replicas. Each replica counts its starts, and sends that
// count (its start number) in every handshake. Because it relies on handshakes and not on the log,
// the tracker also notices a replica that dies before it commits anything.
type restartTracker struct {
	numbers  map[string]uint64
	restarts map[string][]restart
}

// observe takes the current start number of each replica by id, and returns the restart loops.
func (t *restartTracker) observe(now time.Time, numbers map[string]uint64) map[string]diag.RestartLoop {
	restarts := make(map[string][]restart)
	loops := make(map[string]diag.RestartLoop)
	for id, number := range numbers {
		seen := t.restarts[id]
		if before := t.numbers[id]; before > 0 && number > before {
			seen = slices.DeleteFunc(seen, func(r restart) bool { return now.Sub(r.at) > loopWindow })
			seen = append(seen, restart{at: now, number: number})
		}
		restarts[id] = seen
		if loop, ok := restartLoop(seen, now); ok {
			loops[id] = loop
		}
	}
	t.numbers = maps.Clone(numbers)
	t.restarts = restarts
	return loops
}

// ownRestarts returns the recent restarts of a standalone replica, which has no other replica to
// observe it.
func ownRestarts(state *fsm.State, name string, now time.Time) []restart {
	var restarts []restart
	for i, r := range state.History(history.Filter{Kind: history.ReplicaStarted}) {
		if r.Replica == name && now.Sub(r.Time) <= loopWindow {
			restarts = append(restarts, restart{at: r.Time, number: uint64(i)})
		}
	}
	return restarts
}

// findRestartLoops returns the replicas that keep restarting, by id. The method also passes the start
// numbers to ReporterConfig.Errors.
func (p *Reporter) findRestartLoops(now time.Time) map[string]diag.RestartLoop {
	numbers := make(map[string]uint64)
	for id := range p.Servers.ServerIDs() {
		numbers[id] = p.Peers.Get(id).Start.Number
	}
	p.Errors.ObserveStarts(numbers)
	loops := p.restarts.observe(now, numbers)
	if p.Servers.SoleServer() {
		if loop, ok := restartLoop(ownRestarts(p.Registry.State(), p.Data.Name, now), now); ok {
			loops[p.Data.ID] = loop
		}
	}
	return loops
}
