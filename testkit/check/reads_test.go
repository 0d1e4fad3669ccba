package check

import (
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// plantedReads returns violations of the read guarantees.
func plantedReads() []planted {
	asked := func(level string, maxStale time.Duration, responded string, age time.Duration) history.Run {
		o := saw("b", responded, age, 3, 4, "none")
		o.Level = level
		o.MaxStale = maxStale
		return history.Run{Operations: []history.Operation{o}}
	}
	channels := func(unconfirmed bool) history.Run {
		r := asked("", 0, "local", 0)
		r.Operations[0].Action = history.Channels
		r.Operations[0].Response.Channels = []string{"c"}
		r.Operations[0].Response.Unconfirmed = unconfirmed
		r.Operations = append(r.Operations, op("a", history.CreateChannel, "c", 1, 2, 200))
		return r
	}
	own := func(replica string) history.Run {
		create := op("a", history.CreateChannel, "c", 1, 2, 200)
		create.Replica = replica
		return history.Run{Operations: []history.Operation{create, saw("b", "local", 3*second, 3, 4, "none")}}
	}
	early := func(overlay bool) history.Run {
		read := saw("b", "local", 0, 2, 3, "c")
		read.Response.Overlay = overlay
		return history.Run{
			Operations: []history.Operation{op("a", history.CreateChannel, "c", 1, 4, 503),
				read, saw("c", "linearizable", 0, 5, 6, "none")},
		}
	}
	vanished := func(overlay bool) history.Run {
		shown, gone := saw("a", "local", -1, 1, 2, ""), saw("c", "local", -1, 3, 4, "none")
		poll := saw("b", "local", -1, 3, 9, "none")
		shown.Response.Overlay = overlay
		poll.AfterIndex = shown.Response.Index
		gone.Response.Index, poll.Response.Index = 2, 2
		return history.Run{Operations: []history.Operation{
			op("a", history.CreateTopic, "", 0, 1, 503), op("a", history.DeleteTopic, "", 2, 3, 503), shown, gone, poll,
		}}
	}
	// The long poll at r1 is overdue from second 4 to second 9.
	overdue := func(pauses ...history.Pause) history.Run {
		r := vanished(false)
		r.Pauses = pauses
		return r
	}
	pause := func(replica string, start, end int) history.Pause {
		return history.Pause{
			Replica: replica,
			Start:   history.Moment(start) * second,
			End:     history.Moment(end) * second,
		}
	}
	return []planted{
		{"late long poll while another replica is paused", "i4",
			overdue(pause("r1", 5, 9)), overdue(pause("r2", 5, 9))},
		{"long poll that is later than its replica's pauses explain", "i4",
			overdue(pause("r1", 0, 1), pause("r1", 5, 6), pause("r1", 7, 8)), overdue(pause("r1", 5, 6))},
		{"late long poll with a pause that began earlier", "i4",
			overdue(pause("r1", 0, 6)), overdue(pause("r1", 0, 5))},
		{"late long poll with a pause that ended later", "i4",
			overdue(pause("r1", 7, 20)), overdue(pause("r1", 8, 20))},
		{"long poll that misses the deletion of a committed topic", "i4", vanished(true), vanished(false)},
		{"change that is shown before its commit, without an overlay", "i1", early(true), early(false)},
		{"linearizable read that is answered by a local one", "i1", asked("linearizable", 0, "linearizable", 0),
			asked("linearizable", 0, "local", 0)},
		{"max_stale, and an answer of unknown age", "i1", asked("", second, "local", 0),
			asked("", second, "local", -1)},
		{"/channels that did not ask the leader, and does not say so", "i1", channels(true), channels(false)},
		{"local read without what its replica has acknowledged", "i4", own("r2"), own("r1")},
	}
}
