package traffic

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// stallAbove is the scheduling delay above which the machine counts as overloaded.
const stallAbove = 100 * time.Millisecond

// noteStalls records whenever the runner itself is delayed, until ctx is canceled.
func (t *Traffic) noteStalls(ctx context.Context) {
	for ctx.Err() == nil {
		s := history.Stall{Start: t.now()}
		fleet.Hold(ctx, fleet.Interval)
		s.End = t.now()
		if s.End-s.Start > fleet.Interval+stallAbove {
			t.out.Add(s)
		}
	}
}
