package torture

import (
	"context"
	"fmt"
	"log"
	"slices"
	"strings"
	"sync"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
)

// scenario is a fixed script of faults.
type scenario struct {
	name, what string
	// flags are passed to every replica.
	flags []string
	play  func(*run, context.Context) error
	// If fromLastRelease is true, the replicas start with the last release.
	fromLastRelease bool
}

// scenarios lists the scenarios in the order in which they run.
var scenarios = []scenario{
	{
		name: "absence",
		what: "a replica misses 31,000 log entries, receives a snapshot, and is restarted twice",
		play: stayAway,
	},
	{name: "vanish", what: "an nsqd's only replica is isolated, then paused, for 1 to 35 s", play: vanish},
	{name: "sleep", what: "a topic changes and changes back during a long poll", play: thereAndBack},
	{
		name:  "stucklog",
		what:  "the leader's log is blocked, and a follower is lost",
		play:  blockLog,
		flags: []string{"-log-level", "debug"},
	},
	{name: "hungdisk", what: "the disk with the leader's data and log hangs", play: hangDisk},
	{name: "overlay", what: "two of three replicas are killed for 40 s, and the third keeps serving", play: leaveOne},
	{
		name:            "upgrade",
		what:            "a rolling upgrade from the last release",
		play:            upgrade,
		fromLastRelease: true,
	},
}

// retiredScenarios names the scenarios that have moved to `make simulate`. Selecting one logs a
// warning and injects random faults instead.
var (
	retiredScenarios = []string{"frozen", "copy", "linkcut"}
	warnOnce         sync.Once
)

// Scenarios returns the name and description of each scenario.
func Scenarios() (all [][2]string) {
	for _, s := range scenarios {
		all = append(all, [2]string{s.name, s.what})
	}
	return all
}

// CheckScenario returns an error if there is no scenario with the given name.
func CheckScenario(name string) error {
	_, err := find(name)
	return err
}

// find returns the named scenario. The empty name selects random faults.
func find(name string) (scenario, error) {
	retired := slices.Contains(retiredScenarios, name)
	if retired {
		warnOnce.Do(func() { log.Printf("make simulate now covers the scenario %s; injecting random faults", name) })
	}
	if name == "" || retired {
		return scenario{play: (*run).injectRandomFaults}, nil
	}
	var names []string
	for _, s := range scenarios {
		if s.name == name {
			return s, nil
		}
		names = append(names, s.name)
	}
	return scenario{}, fmt.Errorf("unknown scenario %q; choose from %s", name, strings.Join(names, ", "))
}

// step begins a fault, calls the given function, ends the fault, and waits until the cluster has
// recovered.
func (r *run) step(ctx context.Context, f fault.Fault, meanwhile func() error) error {
	if err := r.withFault(ctx, f, meanwhile); err != nil {
		return err
	}
	if err := r.recover(ctx); err != nil {
		return err
	}
	return r.traffic.Measure(ctx)
}

// withFault begins a fault, calls the given function, and ends the fault.
func (r *run) withFault(ctx context.Context, f fault.Fault, meanwhile func() error) error {
	begin := f.Begin
	f.Begin = func(ctx context.Context) (func() error, error) {
		end, err := begin(ctx)
		if err == nil && meanwhile != nil {
			err = meanwhile()
		}
		return end, err
	}
	return r.inject(ctx, f)
}

// expectCommits returns a function that checks that the given replicas can commit. Those replicas
// must form a majority that the fault does not affect. A failure is recorded rather than returned.
func (r *run) expectCommits(ctx context.Context, f fault.Fault, replicas ...*fleet.Replica) func() error {
	return func() error {
		r.awaitCommits(ctx, f.What, replicas...)
		return nil
	}
}
