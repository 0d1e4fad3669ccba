package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const second = time.Second

// op returns an operation on topic t at r1. start and end are in seconds.
func op(client string, action history.Action, channel string, start, end, status int) history.Operation {
	return history.Operation{
		Client:  client,
		Replica: "r1",
		Start:   history.Moment(start) * second,
		End:     history.Moment(end) * second,
		Action:  action,
		Topic:   "t",
		Channel: channel,
		Status:  status,
	}
}

// saw returns a read that found the given channels. "none" means that the topic did not exist.
func saw(client, level string, age time.Duration, start, end int, channels string) history.Operation {
	o := op(client, history.Lookup, "", start, end, 200)
	o.Response = &history.ReadResult{Exists: channels != "none", Level: level, Age: age, Index: 1, Applied: 1}
	if o.Response.Exists {
		o.Response.Channels = split(channels)
	}
	return o
}

// planted is a run that violates an invariant, together with a similar one that does not.
type planted struct {
	name, invariant string
	good, bad       history.Run
}

// plantedOperations returns violations in the records of HTTP requests.
func plantedOperations() []planted {
	create := op("a", history.CreateChannel, "c", 1, 2, 200)
	elsewhere := create
	elsewhere.Replica = "r2"
	remove := op("a", history.DeleteTopic, "", 3, 4, 200)
	unknown := op("a", history.DeleteTopic, "", 3, 4, 0)
	rejected := unknown
	rejected.Message = `Post "http://r1": dial tcp r1: connect: connection refused`
	created := op("a", history.CreateTopic, "", 0, 0, 200)
	after := func(index, responded uint64) history.Operation {
		o := saw("b", "local", 0, 1, 2, "")
		o.AfterIndex = index
		o.Response.Index = responded
		return o
	}
	overlay := func(o history.Operation) history.Operation {
		o.Response.Overlay = true
		return o
	}
	restarted := func(o history.Operation) history.Operation {
		o.Life++
		return o
	}
	applied := func(start int, index uint64) history.Operation {
		o := saw("b", "local", 0, start, start+1, "none")
		o.Response.Applied = index
		return o
	}
	waiter, news := after(1, 2), saw("c", "local", 0, 2, 3, "")
	news.Response.Index = 2
	until := func(end time.Duration) history.Operation { waiter.End = end; return waiter }
	return []planted{
		{"stale linearizable read", "i1",
			history.Run{Operations: []history.Operation{create, saw("b", "linearizable", 0, 3, 4, "c")}},
			history.Run{Operations: []history.Operation{create, saw("b", "linearizable", 0, 3, 4, "none")}}},
		{"local read that is older than it says", "i1",
			history.Run{Operations: []history.Operation{elsewhere, saw("b", "local", 3*second, 3, 4, "none")}},
			history.Run{Operations: []history.Operation{elsewhere, saw("b", "local", 0, 3, 4, "none")}}},
		{"read of level leader beyond its bound", "i1",
			history.Run{Operations: []history.Operation{create, saw("b", "leader", 0, 2, 3, "none")}},
			history.Run{Operations: []history.Operation{create, saw("b", "leader", 0, 3, 4, "none")}}},
		{"lost change", "i1",
			history.Run{Operations: []history.Operation{create, remove, saw("b", "linearizable", 0, 5, 6, "none")}},
			history.Run{Operations: []history.Operation{create, remove, saw("b", "linearizable", 0, 5, 6, "c")}}},
		{"change without an answer that is undone", "i1",
			history.Run{
				Operations: []history.Operation{create, unknown, saw("b", "linearizable", 0, 5, 6, "c"),
					saw("b", "linearizable", 0, 7, 8, "none")},
			},
			history.Run{
				Operations: []history.Operation{create, unknown, saw("b", "linearizable", 0, 5, 6, "none"),
					saw("b", "linearizable", 0, 7, 8, "c")},
			}},
		{"change that was never sent, and made", "i1",
			history.Run{Operations: []history.Operation{create, rejected, saw("b", "linearizable", 0, 5, 6, "c")}},
			history.Run{Operations: []history.Operation{create, rejected, saw("b", "linearizable", 0, 5, 6, "none")}}},
		{"delete that does not find what is there", "i1",
			history.Run{Operations: []history.Operation{create, op("b", history.DeleteChannel, "d", 3, 4, 404)}},
			history.Run{Operations: []history.Operation{create, op("b", history.DeleteChannel, "c", 3, 4, 404)}}},
		{"answer older than the index that was named", "i4",
			history.Run{Operations: []history.Operation{created, after(5, 5)}},
			history.Run{Operations: []history.Operation{created, after(5, 4)}}},
		{"long poll that misses a change", "i4",
			history.Run{Operations: []history.Operation{created, news, until(2 * second)}},
			history.Run{Operations: []history.Operation{created, news, until(9 * second)}}},
		{"applied index that decreases", "i4",
			history.Run{Operations: []history.Operation{applied(1, 5), applied(2, 5)}},
			history.Run{Operations: []history.Operation{applied(1, 5), applied(2, 4)}}},
		{"overlay index that decreases without a restart", "i4",
			history.Run{Operations: []history.Operation{applied(1, 5), restarted(overlay(applied(2, 3)))}},
			history.Run{Operations: []history.Operation{applied(1, 5), overlay(applied(2, 3))}}},
		{"committed index that decreases after a restart", "i4",
			history.Run{Operations: []history.Operation{
				applied(1, 5), restarted(overlay(applied(2, 3))), restarted(applied(3, 5)),
			}},
			history.Run{Operations: []history.Operation{
				applied(1, 5), restarted(overlay(applied(2, 3))), restarted(applied(3, 4)),
			}}},
	}
}

// plantedReplicas returns violations in the records of the replicas' state.
func plantedReplicas() []planted {
	status := func(replica string, change func(*history.Status)) history.Status {
		s := history.Status{
			Replica:     replica,
			Cluster:     "x",
			Role:        "voter",
			Term:        3,
			Index:       7,
			Fingerprint: "f",
			Members:     []string{"1", "2"},
		}
		if change != nil {
			change(&s)
		}
		return s
	}
	lead := func(s *history.Status) { s.Role = "leader" }
	final := func(replica, id string, members ...string) history.Status {
		return status(replica, func(s *history.Status) { s.Final, s.ID, s.Members = true, id, members })
	}
	return []planted{
		{"two registries at one index", "i3",
			history.Run{Statuses: []history.Status{status("r1", nil), status("r2", nil)}},
			history.Run{
				Statuses: []history.Status{status("r1", nil), status("r2", func(s *history.Status) {
					s.Fingerprint = "g"
				})},
			}},
		{"divergence that a replica noticed", "i3",
			history.Run{Statuses: []history.Status{status("r1", nil)}},
			history.Run{Statuses: []history.Status{status("r1", func(s *history.Status) { s.Divergences = 1 })}}},
		{"two leaders", "i9",
			history.Run{Statuses: []history.Status{status("r1", lead), status("r2", nil)}},
			history.Run{Statuses: []history.Status{status("r1", lead), status("r2", lead)}}},
		{"logs that differ", "i10",
			history.Run{
				Logs: []history.Log{{First: 1, Committed: 3, Entries: []uint64{7, 8, 9, 1}},
					{First: 2, Committed: 4, Entries: []uint64{8, 9, 2}}},
			},
			history.Run{
				Logs: []history.Log{{First: 1, Committed: 3, Entries: []uint64{7, 8, 9, 1}},
					{First: 2, Committed: 4, Entries: []uint64{8, 8, 1}}},
			}},
		{"slow recovery", "i11",
			history.Run{Recoveries: []history.Recovery{{Took: second}}},
			history.Run{Recoveries: []history.Recovery{{Took: 6 * second}}}},
		{"replica that does not vote again", "i11",
			history.Run{Recoveries: []history.Recovery{{Took: 9 * second, Votes: true}}},
			history.Run{Recoveries: []history.Recovery{{Took: 21 * second, Votes: true}}}},
		{"member that cannot leave", "i11",
			history.Run{
				Faults: []history.Fault{{Mending: second, End: 30 * second}, {Start: 20 * second, End: 25 * second}},
			},
			history.Run{Faults: []history.Fault{{Mending: second, End: 30 * second}}}},
		{"too many snapshots", "i11",
			history.Run{
				Faults: []history.Fault{{Replicas: []string{"r1"}}},
				Logs:   []history.Log{{Replica: "r1", Installed: 2}},
			},
			history.Run{
				Faults: []history.Fault{{Replicas: []string{"r1"}}},
				Logs:   []history.Log{{Replica: "r1", Installed: 3}},
			}},
		{"panic", "i13", history.Run{}, history.Run{Noises: []history.Noise{{Line: "panic: x"}}}},
		{"goroutine leak", "i13",
			history.Run{Usages: []history.Usage{{Goroutines: 50}, {Goroutines: 900}, {Goroutines: 60}}},
			history.Run{Usages: []history.Usage{{Goroutines: 50}, {Goroutines: 900}}}},
		{"slow memory leak", "i13", history.Run{Usages: hour(0)},
			history.Run{Usages: hour(1 << 20)}},
		{"replica that does not know a member", "i15",
			history.Run{Statuses: []history.Status{final("r1", "1", "1", "2"), final("r2", "2", "1", "2")}},
			history.Run{Statuses: []history.Status{final("r1", "1", "1", "2"), final("r2", "2", "2")}}},
		{"member that was removed and came back", "i15",
			history.Run{Statuses: []history.Status{final("r1", "1", "1")}},
			history.Run{Statuses: []history.Status{final("r1", "1", "1", "3")}}},
	}
}

// hour returns the usage of a process that grows by 60 MB in twenty minutes, and then by growth
// bytes per minute. It has one spike.
func hour(growth int64) []history.Usage {
	var all []history.Usage
	for minute := range int64(60) {
		all = append(all, history.Usage{
			At:     history.Moment(minute) * time.Minute,
			Memory: min(minute, 20)*3<<20 + minute*growth,
		})
	}
	all[50].Memory *= 3
	return all
}

// plantedListings returns violations in the responses to clients and nsqds.
func plantedListings() []planted {
	event := func(kind string, index uint64, channels ...string) history.Event {
		return history.Event{Client: "w", Kind: kind, Topic: "t", Index: index, Channels: channels}
	}
	cut := history.Fault{Kind: "f3", Replicas: []string{"r1"}, Start: 10 * second, End: 20 * second}
	healed := []history.Recovery{{Start: 20 * second, Took: second}}
	failsAfter := func(kind, command string, at history.Moment) history.Run {
		return history.Run{
			Faults:      []history.Fault{{Kind: kind, Start: cut.Start, End: cut.End}},
			Recoveries:  healed,
			Invocations: []history.Invocation{{Text: command, Start: at, End: at, Majority: true, Failure: "x"}},
		}
	}
	return []planted{
		{"event that was skipped", "i5",
			history.Run{Events: []history.Event{event("topic", 3, "c"), event("gone", 4), event("end", 0)}},
			history.Run{Events: []history.Event{event("topic", 3, "c"), event("end", 0)}}},
		{"event out of order", "i5",
			history.Run{Events: []history.Event{event("topic", 3, "c"), event("topic", 4)}},
			history.Run{Events: []history.Event{event("topic", 4, "c"), event("topic", 3)}}},
		{"dead nsqd that stays", "i7",
			history.Run{Ghosts: []history.Ghost{{Ended: second, Seen: 61 * second, Bound: 61 * second}}},
			history.Run{Ghosts: []history.Ghost{{Ended: second, Seen: 63 * second, Bound: 61 * second}}}},
		{"dead nsqd that stays after a fault", "i7",
			history.Run{
				Faults: []history.Fault{cut},
				Ghosts: []history.Ghost{{Ended: second, Seen: 80 * second, Bound: 61 * second}},
			},
			history.Run{
				Faults: []history.Fault{cut},
				Ghosts: []history.Ghost{{Ended: second, Seen: 90 * second, Bound: 61 * second}},
			}},
		{"nsqd without an answer", "i12",
			history.Run{
				Faults:   []history.Fault{cut},
				Commands: []history.Command{{Replica: "r1", Start: 12 * second, End: 13 * second, Failure: "timeout"}},
			},
			history.Run{
				Faults:   []history.Fault{cut},
				Commands: []history.Command{{Replica: "r2", Start: 12 * second, End: 13 * second, Failure: "timeout"}},
			}},
		{"nsqd without an answer, while the machine was not busy", "i12",
			history.Run{
				Stalls:   []history.Stall{{Start: 11 * second, End: 12 * second}},
				Commands: []history.Command{{Start: 12 * second, End: 13 * second, Failure: "timeout"}},
			},
			history.Run{
				Stalls:   []history.Stall{{Start: 10 * second, End: 11 * second}},
				Commands: []history.Command{{Start: 12 * second, End: 13 * second, Failure: "timeout"}},
			}},
		{"token in a log", "i16", history.Run{}, history.Run{Noises: []history.Noise{{Line: "token x", Secret: true}}}},
		{"valid token that is refused", "i18",
			history.Run{
				Faults:     []history.Fault{cut},
				Operations: []history.Operation{{Action: history.CreateTopic, Topic: "t", Status: 503}},
			},
			history.Run{
				Faults:     []history.Fault{cut},
				Operations: []history.Operation{{Action: history.CreateTopic, Topic: "t", Status: 401}},
			}},
		{"certificate that is not trusted", "i18",
			history.Run{Operations: []history.Operation{{Action: history.CreateTopic, Topic: "t", Message: "EOF"}}},
			history.Run{
				Operations: []history.Operation{{
					Action:  history.CreateTopic,
					Topic:   "t",
					Message: "x509: certificate has expired",
				}},
			}},
		{"lookupctl fails at a healthy replica", "i17",
			history.Run{
				Faults:      []history.Fault{cut},
				Invocations: []history.Invocation{{Replica: "r1", Start: 12 * second, End: 13 * second, Failure: "x"}},
			},
			history.Run{
				Faults:      []history.Fault{cut},
				Invocations: []history.Invocation{{Replica: "r2", Start: 12 * second, End: 13 * second, Failure: "x"}},
			}},
		{"lookupctl fails after healing", "i17",
			history.Run{
				Faults:      []history.Fault{cut},
				Recoveries:  healed,
				Invocations: []history.Invocation{{Start: 20 * second, End: 22 * second, Majority: true, Failure: "x"}},
			},
			history.Run{
				Faults:      []history.Fault{cut},
				Recoveries:  healed,
				Invocations: []history.Invocation{{Start: 22 * second, End: 23 * second, Majority: true, Failure: "x"}},
			}},
		{"verify fails long after a move", "i17",
			failsAfter(move, "verify", 22*second), failsAfter(move, "verify", 25*second)},
		{"verify fails after another fault", "i17", history.Run{}, failsAfter("f3", "verify", 22*second)},
		{"a write fails after a move", "i17", history.Run{}, failsAfter(move, "topic create t", 22*second)},
		{"message for a drained nsqd", "i19", history.Run{},
			history.Run{Misdirected: []history.Misdirection{{Nsqd: "n"}}}},
		{"lost message", "i14",
			history.Run{Deliveries: []history.Delivery{{Published: 3}}},
			history.Run{Deliveries: []history.Delivery{{Published: 3, Missing: []string{"m2"}}}}},
	}
}

// TestPlantedViolations checks that each invariant flags a planted violation, and accepts a similar
// run without it.
func TestPlantedViolations(t *testing.T) {
	caught := map[string]bool{}
	for _, c := range slices.Concat(plantedOperations(), plantedReads(), plantedLosses(),
		plantedReplicas(), plantedStandstills(), plantedListings(), plantedAbsences()) {
		t.Run(c.name, func(t *testing.T) {
			if found := All(&c.good); len(found) > 0 {
				t.Errorf("false positives: %v", found)
			}
			found := All(&c.bad)
			// A violation of i2 or i8 is also a violation of i1.
			if c.invariant != "i1" {
				found = slices.DeleteFunc(found, func(v Violation) bool { return v.Invariant == "i1" })
			}
			if len(found) != 1 || found[0].Invariant != c.invariant {
				t.Errorf("found %v, want one violation of %s", found, c.invariant)
			}
			caught[c.invariant] = true
		})
	}
	for _, i := range invariants {
		if !caught[i.name] {
			t.Errorf("no planted violation of %s (%s)", i.name, strings.ToLower(i.promise))
		}
	}
}
