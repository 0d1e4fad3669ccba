package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// wakeupBound is how long a long poll may keep waiting after its replica has shown a change to another client.
// The time for which that replica is paused does not count.
const wakeupBound = 3 * time.Second

// topicAt is a topic at a replica.
type topicAt struct{ replica, topic string }

func readsByPlace(run *history.Run) map[topicAt][]history.Operation {
	reads := map[topicAt][]history.Operation{}
	for _, o := range run.Operations {
		if o.Response != nil {
			at := topicAt{o.Replica, o.Topic}
			reads[at] = append(reads[at], o)
		}
	}
	return reads
}

// showsTopic reports whether a read proves that its topic existed at its index. An overlay does not, because its
// index covers only what is committed.
func showsTopic(o history.Operation) bool {
	return o.Action == history.Lookup && o.Response.Exists && !o.Response.Overlay
}

// firstNews returns the first other read that has seen a change which must end a long poll.
func firstNews(poll history.Operation, reads map[topicAt][]history.Operation) (first history.Operation, found bool) {
	if poll.AfterIndex == 0 {
		return first, false
	}
	here := reads[topicAt{poll.Replica, poll.Topic}]
	// A topic that does not exist reports the index of the list of topics, which is news only if the topic existed.
	existed := slices.ContainsFunc(here, func(o history.Operation) bool {
		return showsTopic(o) && o.Response.Index == poll.AfterIndex
	})
	for _, o := range here {
		if (existed || showsTopic(o)) && o.Client != poll.Client && o.Response.Index > poll.AfterIndex &&
			o.End > poll.Start && (!found || o.End < first.End) {
			first, found = o, true
		}
	}
	return first, found
}

// missedWakeups finds long polls that were not woken by a change, although their replica had
// already shown that change to another client.
func missedWakeups(run *history.Run) []Violation {
	reads := readsByPlace(run)
	var found []Violation
	for _, o := range run.Operations {
		news, changed := firstNews(o, reads)
		if changed && o.Response != nil && unpausedTime(run, o.Replica, news.End, o.End) > wakeupBound &&
			!touched(run, o.Replica, news.End, o.End) {
			found = append(found, Violation{"i4", o.End,
				fmt.Sprintf("%s showed %s index %d of topic %s, but woke %s, waiting after index %d, %.1f s later",
					o.Replica, news.Client, news.Response.Index, o.Topic, o.Client, o.AfterIndex,
					(o.End - news.End).Seconds())})
		}
	}
	return found
}
