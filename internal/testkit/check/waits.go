package check

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/history"
)

// missedWakeups finds long polls that were not woken by a change, although their replica had
// already shown that change to another client.
func missedWakeups(run *history.Run) []Violation {
	const bound = 3 * time.Second
	type place struct{ replica, topic string }
	told := map[place][]history.Operation{}
	for _, o := range run.Operations {
		if o.Answer != nil {
			at := place{o.Replica, o.Topic}
			told[at] = append(told[at], o)
		}
	}
	var found []Violation
	for _, o := range run.Operations {
		if o.AfterIndex == 0 || o.Answer == nil || o.End-o.Start < bound {
			continue
		}
		for _, news := range told[place{o.Replica, o.Topic}] {
			if news.Answer.Index > o.AfterIndex && news.End > o.Start && o.End-news.End > bound &&
				!touched(run, o.Replica, news.End, o.End) {
				found = append(found, Violation{"i4", o.End,
					fmt.Sprintf(
						"%s showed %s index %d of topic %s, but woke %s, waiting after index %d, %.1f s later",
						o.Replica, news.Client, news.Answer.Index, o.Topic, o.Client, o.AfterIndex,
						(o.End - news.End).Seconds())})
				break
			}
		}
	}
	return found
}
