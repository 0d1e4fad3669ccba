package check

import (
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// plantedAbsences returns violations of i6. In each, one of three replicas is isolated for a while
// and an nsqd is missing.
func plantedAbsences() []planted {
	missing := func(cut, start, length time.Duration, knows ...string) history.Run {
		return history.Run{
			Statuses: []history.Status{{Replica: "r1"}, {Replica: "r2"}, {Replica: "r3"}},
			Faults:   []history.Fault{{Replicas: []string{"r1"}, Start: 10 * second, End: 10*second + cut}},
			Absences: []history.Absence{{Nsqd: "n1", Knows: knows, Replica: "r2", Start: start, Length: length}},
		}
	}
	shared := func(r history.Run) history.Run { r.Absences[0].Shared = true; return r }
	joining := func(r history.Run, replica string) history.Run {
		r.Faults = append(r.Faults, history.Fault{Replicas: []string{replica}, Joins: true, End: 200 * second})
		return r
	}
	// In busy, other faults recur until the nsqd's only replica is killed.
	busy := func(broken ...string) history.Run {
		r := missing(10*second, 182*second, second, "r1")
		r.Faults[0].Start = 180 * second
		r.Faults[0].End = 190 * second
		for at := history.Moment(0); at < 170*second; at += 20 * second {
			r.Faults = append(r.Faults, history.Fault{Replicas: broken, Start: at, End: at + 5*second})
		}
		return r
	}
	// In alone, the other two replicas are down.
	alone := func(overlay bool) history.Run {
		r := missing(190*second, 100*second, second, "r1")
		r.Faults[0].Replicas = []string{"r2", "r3"}
		r.Absences[0].Replica = "r1"
		read := saw("b", "local", 0, 20, 21, "none")
		read.Response.Overlay = overlay
		r.Operations = []history.Operation{read}
		return r
	}
	// In restarted, the replica that omits the nsqd has just started.
	restarted := func(wipes, beforeCatchUp bool, recoveries ...history.Recovery) history.Run {
		r := missing(30*second, 44*second, second, "r1", "r2", "r3")
		r.Faults[0].Wipes = wipes
		r.Absences[0].Replica = "r1"
		r.Absences[0].BeforeCatchUp = beforeCatchUp
		r.Recoveries = recoveries
		return r
	}
	onSlowDisk := func(r history.Run, replica string, length time.Duration) history.Run {
		r.Absences[0].Length = length
		r.Faults = append(r.Faults,
			history.Fault{Replicas: []string{replica}, SlowsDisks: true, Start: 39 * second, End: 50 * second})
		return r
	}
	slowStart := func() history.Run { return onSlowDisk(restarted(false, true), "r1", second) }
	return []planted{
		{"nsqd missing after a restart, though only another replica's disk is slow", "i6",
			slowStart(), onSlowDisk(restarted(false, true), "r2", second)},
		{"nsqd missing from a replica with a slow disk, though that has caught up", "i6",
			slowStart(), onSlowDisk(restarted(false, false), "r1", second)},
		{"nsqd missing for longer than a slow start takes", "i6",
			slowStart(), onSlowDisk(restarted(false, true), "r1", 9*second)},
		{"nsqd missing after a restart, though the replica has kept its data", "i6",
			restarted(true, true), restarted(false, true)},
		{"nsqd missing from a wiped replica, though that has caught up", "i6",
			restarted(true, true), restarted(true, false)},
		{"nsqd missing after a restart, though the wiped replica had rejoined", "i6",
			restarted(true, true), restarted(true, true, history.Recovery{Start: 40 * second, Votes: true})},
		{"nsqd missing from its own replica without a majority, though that has an overlay",
			"i6", alone(false), alone(true)},
		{"nsqd missing as soon as its replica is killed, though only others were broken before",
			"i6", busy("r1", "r2"), busy("r2", "r3")},
		{"nsqd missing while one more replica joins, though none is broken", "i6",
			joining(missing(100*second, 90*second, second, "r3"), "r4"),
			joining(missing(second, 90*second, second, "r3"), "r4")},
		{"nsqd missing that shares its address, though it had a session", "i6",
			shared(missing(second, 40*second, second, "r1")), shared(missing(second, 40*second, second, "r1", "r2"))},
		{"nsqd missing that shares its address, and has had time to come back", "i6",
			shared(missing(second, 12*second, 25*second, "r1")), shared(missing(second, 12*second, 45*second, "r1"))},
		{"nsqd missing during a cut, though its replica is within the grace", "i6",
			missing(100*second, 90*second, second, "r1"), missing(100*second, 40*second, second, "r1")},
		{"nsqd missing during a cut, though it reaches another replica", "i6",
			missing(100*second, 90*second, second, "r1"), missing(100*second, 90*second, second, "r1", "r3")},
		{"nsqd missing for long after a cut", "i6",
			missing(100*second, 90*second, 35*second, "r1"), missing(100*second, 90*second, 50*second, "r1")},
	}
}
