package nsqds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/drain"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const stillReceiving = "still receiving messages; check that publishers use /publishers"

// statsInterval is the pause between two polls of a drained nsqd. drain.Watch counts polls, so this also
// sets how long the nsqd must stay empty and quiet.
const statsInterval = time.Second

// AwaitEmpty polls the nsqd until the nsqd is safe to stop, and prints a summary of the remaining
// messages whenever that summary changes. AwaitEmpty gives up if the nsqd does not respond for one
// request timeout.
func (f *Fleet) AwaitEmpty(ctx context.Context, n Nsqd) error {
	name := n.DisplayName()
	var watch drain.Watch
	said, responded := "", time.Now()
	for {
		left, err := drain.Ask(ctx, f.API.HTTP, n.Node)
		if err == nil {
			err = f.checkIdentity(ctx, n)
		}
		now := ""
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errOtherNsqd):
			return fmt.Errorf("%s is drained, but its remaining messages cannot be counted: %w", name, err)
		case err != nil && time.Since(responded) >= f.Lookupd.Timeout:
			return fmt.Errorf("%s is drained, but its remaining messages cannot be counted: %w%s", name, err,
				cmp.Or(adviceOnTLS(err), "; run this from a machine that can reach its HTTP port"))
		case err != nil:
			now = fmt.Sprintf("%v; retrying", err)
		case watch.Busy(left) && left.Messages() > 0:
			now = left.String() + "; " + stillReceiving
		case watch.Busy(left):
			now = "empty, but " + stillReceiving
		case left.Messages() > 0:
			now = left.String()
		}
		if err == nil {
			responded = time.Now()
			if watch.Add(left) {
				return nil
			}
		}
		if now != "" && now != said {
			said = now
			f.Out.Note("%s: %s", name, now)
		}
		if !await.Sleep(ctx, statsInterval) {
			return ctx.Err()
		}
	}
}
