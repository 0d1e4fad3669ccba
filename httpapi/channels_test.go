package httpapi

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// An nsqd that creates a topic gets a linearizable list of channels, provided that a majority
// confirms it within half a second. With the default level local, Replica.Confirm sets that limit.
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
	s := start(t, Config{Replica: f, Consistency: consistency.Leader})
	get(t, s, "/channels?topic=t")
	if least > channelsWait || most < 500*time.Millisecond {
		t.Errorf("the timeout for confirmation is between %s and %s", least, most)
	}
}

// /channels falls back to a local read only if that is the default level.
func TestChannelsKeepTheDefaultLevel(t *testing.T) {
	for level, want := range map[consistency.Level]int{consistency.Local: 200, consistency.Leader: 503} {
		f := newFakeReplica(t)
		f.apply(t, fsm.CreateChannel("t", "c"))
		f.onFresh = func(context.Context, consistency.Level) error { return api.ErrNotReady }
		s := start(t, Config{Replica: f, Consistency: level})
		if a := get(t, s, "/channels?topic=t"); a.code != want {
			t.Errorf("level %v: %d %s, want %d", level, a.code, a.body, want)
		}
	}
}
