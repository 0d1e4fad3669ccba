package check

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

// sleepers finds reads that went on waiting for a change after an index, although their replica had told other clients
// of it.
func sleepers(run *history.Run) []Violation {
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
						"%s told %s of index %d of topic %s, and %s, which waited for news since %d, only %.1f s later",
						o.Replica, news.Client, news.Answer.Index, o.Topic, o.Client, o.AfterIndex,
						(o.End - news.End).Seconds())})
				break
			}
		}
	}
	return found
}
