package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// slowDown slows the disks of some replicas, even across restarts. This fault lasts longer than
// average, to leave time for elections.
func slowDown(s *Scene, r *rand.Rand) Fault {
	const shortest, longest = 50 * time.Millisecond, 800 * time.Millisecond
	victims := pickReplicas(s, r)
	by := shortest + time.Duration(r.Int64N(int64(longest-shortest)))
	return Fault{
		What: fmt.Sprintf("slow disk (%v more for a sync) at %s",
			by.Round(time.Millisecond), strings.Join(names(victims), ", ")),
		Replicas:   names(victims),
		SlowsDisks: true,
		Length:     s.Longest/4 + time.Duration(r.Int64N(int64(s.Longest)*3/4)),
		Begin: func(context.Context) (func() error, error) {
			var ends []func()
			for _, v := range victims {
				ends = append(ends, v.SlowSyncs(by))
			}
			return func() error {
				for _, end := range ends {
					end()
				}
				return nil
			}, nil
		},
	}
}
