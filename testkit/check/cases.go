package check

import (
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// Cases counts the records of HTTP clients that each check applies to, so that a caller can tell a check that has
// passed from one that had nothing to judge. The other checks need records that only a torture run produces. A
// nil run has no cases.
func Cases(run *history.Run) map[string]int {
	if run == nil {
		run = new(history.Run)
	}
	reads := func(wanted func(history.Operation) bool) (count int) {
		for _, o := range run.Operations {
			if o.Response != nil && wanted(o) {
				count++
			}
		}
		return count
	}
	shown := readsByPlace(run)
	return map[string]int{
		"i1 reads are linearizable": reads(func(o history.Operation) bool {
			_, counts := interval(o)
			return counts
		}),
		"i1 reads have the requested level": reads(func(o history.Operation) bool { return o.Level != "" }),
		"i2 no change is lost":              reads(func(o history.Operation) bool { return o.Final }),
		"i4 indexes never decrease":         reads(func(history.Operation) bool { return true }),
		"i4 long polls wake up": reads(func(o history.Operation) bool {
			news, found := firstNews(o, shown)
			return found && unpausedTime(run, o.Replica, news.End, o.Start+o.Wait) > wakeupBound
		}),
		"i4 local reads include own changes": reads(func(o history.Operation) bool {
			return o.Action == history.Lookup && o.Response.Level == "local"
		}),
		"i5 /watch misses nothing": len(run.Events),
		"i8 /channels is complete": reads(func(o history.Operation) bool { return o.Action == history.Channels }),
	}
}
