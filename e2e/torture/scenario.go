package torture

import (
	"context"
	"fmt"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/torture/fault"
)

// scenario is a fixed script of faults.
type scenario struct {
	name, what string
	flags      []string // of every replica
	play       func(*run, context.Context) error
	older      bool // the replicas start as the last release
}

// scenarios lists the scenarios, in the order in which they run.
var scenarios = []scenario{
	{
		name: "absence",
		what: "a replica is away for 31,000 log entries, gets a snapshot, and is started twice more",
		play: stayAway,
	},
	{name: "vanish", what: "the only replica that an nsqd knows is cut off, and paused, for 1 to 35 s", play: vanish},
	{name: "sleep", what: "a topic changes there and back while a blocking query waits for it", play: thereAndBack},
	{name: "frozen", what: "a follower is cut off for 25 s, and has to catch up at once", play: comeBack},
	{name: "copy", what: "an older copy of its data path is put in the place of a replica's", play: copyBack},
	{
		name:  "stucklog",
		what:  "the leader's log is blocked, and a follower is lost",
		play:  stickLog,
		flags: []string{"-log-level", "debug"},
	},
	{name: "hungdisk", what: "the disk with the leader's data and log hangs", play: hangDisk},
	{
		name:  "linkcut",
		what:  "one link of three is cut, between the leader and a follower",
		play:  cutLink,
		flags: []string{"-replica-grace", "10s", "-isolation-timeout", "5s"},
	},
	{
		name:  "overlay",
		what:  "two of three replicas are killed for 40 s, and the third goes on with -without-quorum=overlay",
		play:  leaveOne,
		flags: []string{"-without-quorum", "overlay"},
	},
	{
		name:  "upgrade",
		what:  "the last release is replaced by this version, one replica after another",
		play:  upgrade,
		older: true,
	},
}

// Scenarios returns the names of the scenarios, each with a description.
func Scenarios() (all [][2]string) {
	for _, s := range scenarios {
		all = append(all, [2]string{s.name, s.what})
	}
	return all
}

// CheckScenario returns an error unless there is a scenario with that name.
func CheckScenario(name string) error {
	_, err := find(name)
	return err
}

// find returns the scenario with that name. "" stands for random faults.
func find(name string) (scenario, error) {
	if name == "" {
		return scenario{play: (*run).breakAndMend}, nil
	}
	var names []string
	for _, s := range scenarios {
		if s.name == name {
			return s, nil
		}
		names = append(names, s.name)
	}
	return scenario{}, fmt.Errorf("there is no scenario %q; there are %s", name, strings.Join(names, ", "))
}

// step begins a fault, calls meanwhile, ends the fault, and waits until the cluster has recovered.
func (r *run) step(ctx context.Context, f fault.Fault, meanwhile func() error) error {
	if err := r.during(ctx, f, meanwhile); err != nil {
		return err
	}
	if err := r.recover(ctx); err != nil {
		return err
	}
	return r.traffic.Measure(ctx)
}

// during begins a fault, calls meanwhile, and ends the fault.
func (r *run) during(ctx context.Context, f fault.Fault, meanwhile func() error) error {
	begin := f.Begin
	f.Begin = func(ctx context.Context) (func() error, error) {
		end, err := begin(ctx)
		if err == nil && meanwhile != nil {
			err = meanwhile()
		}
		return end, err
	}
	return r.make(ctx, f)
}

// goOn returns a function for a fault that leaves these replicas a majority. It checks that changes are committed at
// all of them, and records a failure.
func (r *run) goOn(ctx context.Context, f fault.Fault, replicas ...*fleet.Replica) func() error {
	return func() error {
		r.commits(ctx, f.What, replicas...)
		return nil
	}
}
