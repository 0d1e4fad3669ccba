package httpapi

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// An nsqd that creates a topic gets a linearizable list of channels, provided that a majority
// confirms it within half a second.
func TestChannelsWaitForAMajority(t *testing.T) {
	f := newFakeReplica(t)
	asked, least, most := time.Now(), time.Duration(0), time.Duration(0)
	f.onFresh = func(ctx context.Context, _ consistency.Level) error {
		end, ok := ctx.Deadline()
		if !ok {
			return errors.New("the request has no deadline")
		}
		least, most = time.Until(end), end.Sub(asked)
		return nil
	}
	s := start(t, Config{Replica: f})
	get(t, s, "/channels?topic=t")
	if least > channelsWait || most < 500*time.Millisecond {
		t.Errorf("the timeout for confirmation is between %s and %s", least, most)
	}
}
