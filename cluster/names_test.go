package cluster

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

// Raft's log lines have the name of a replica that is gone, and not its id.
func TestNoLineOfRaftHasAnID(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		gone := c.follower()
		c.stop(c.index(gone))
		c.log.AwaitLine(t, "failed to ", "component=raft", "="+gone.Name())
		for line := range strings.Lines(c.log.String()) {
			if strings.Contains(line, "component=raft") && strings.Contains(line, gone.ID()) &&
				strings.Contains(line, "failed to ") {
				t.Errorf("a line has an id: %s", line)
			}
		}
	})
}

// A replica logs refused connections of another one at most once a minute.
func TestRefusedConnectionsDoNotFillTheLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		said := &output.Text{}
		cfg := testConfig(t)
		cfg.Logger = said.Logger()
		r := openReady(t, cfg)
		stranger := openPort(t, fixedPeer(port.Peer{ID: "stranger", Cluster: "another cluster"}),
			new(keys.Store), peers.NewTable())
		for range 20 {
			if c, err := stranger.DialAddress(t.Context(), port.KindRaft, r.data.ID,
				r.port.Addr().String()); err == nil {
				_ = c.Close()
				t.Fatal("it was let in")
			}
		}
		mustClose(t, r)
		if n := strings.Count(said.String(), "rejected a connection"); n != 1 {
			t.Errorf("%d lines: %s", n, said.String())
		}
	})
}
