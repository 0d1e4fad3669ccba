package leadership

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/raftleader"
)

func TestElectionTimeout(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		configured, write time.Duration
		tries             int
		want              time.Duration
	}{
		{300 * ms, 5 * ms, 0, 300 * ms},
		{300 * ms, 5 * ms, 1, 300 * ms},
		{300 * ms, 5 * ms, 2, 600 * ms},
		{300 * ms, 5 * ms, 3, 1200 * ms},
		{300 * ms, 500 * ms, 1, 2 * time.Second},
		{300 * ms, 500 * ms, 1000, 5 * time.Second},
		{300 * ms, 1200 * ms, 2, 5 * time.Second},
		{300 * ms, 9 * time.Second, 1, maxTimeout},
		{300 * ms, 30 * time.Second, 1, 300 * ms},
		{20 * time.Second, 5 * ms, 1, 20 * time.Second},
	} {
		if got := electionTimeout(c.configured, c.write, c.tries); got != c.want {
			t.Errorf("-raft-timeout %s, a vote in %s, %d elections: %s, want %s",
				c.configured, c.write, c.tries, got, c.want)
		}
	}
}

// Voting for itself lengthens a replica's election timeout. The configured timeout returns only
// once a leader has lasted.
func TestTimeoutFollowsElections(t *testing.T) {
	server := raftleader.Start(t, "me")
	leadership := servers.NewLeadership("me", server)
	configured := server.ReloadableConfig().ElectionTimeout
	timeout := func() time.Duration { return server.ReloadableConfig().ElectionTimeout }
	watched := NewTimeout("me", func() *raft.Raft { return server }, configured, slog.New(slog.DiscardHandler))
	if watched.Voted("other", time.Second); timeout() != configured {
		t.Errorf("after a vote for another candidate: %s", timeout())
	}
	watched.Voted("me", 0)
	if watched.Voted("me", 0); timeout() != 2*configured {
		t.Errorf("after two elections: %s, want %s", timeout(), 2*configured)
	}
	ctx, end := context.WithCancel(t.Context())
	done := make(chan error, 1)
	leadership.Term().StartedAt = time.Now().Add(100*time.Millisecond - resetAfter)
	go func() { done <- watched.Run(ctx, leadership) }()
	if timeout() != 2*configured {
		t.Errorf("with a new leader: %s", timeout())
	}
	eventually.True(t, eventually.Soon, "the configured timeout is back", func() error {
		if got := timeout(); got != configured {
			return fmt.Errorf("it is %s", got)
		}
		return nil
	})
	end()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
