package cluster

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

func TestRepeatLogger(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(0, 0)
	q := newRepeatLogger(hclog.New(&hclog.LoggerOptions{Output: &out, DisableTime: true}))
	q.now = func() time.Time { return now }
	lines := func() string {
		defer out.Reset()
		return out.String()
	}
	for range 20 {
		q.Error("failed to heartbeat to", "peer", "a", "error", "cut")
		q.Error("failed to heartbeat to", "peer", "b", "error", "cut")
		q.Warn("failed to contact", "server-id", "a", "time", "1s")
		q.Warn("failed to contact quorum of nodes, stepping down")
		q.Error("a disk fails", "peer", "a")
	}
	if s := lines(); strings.Count(s, "heartbeat") != 2 || strings.Count(s, "server-id") != 1 ||
		strings.Count(s, "quorum") != 20 ||
		strings.Count(s, "disk") != 20 || strings.Contains(s, "left_out") {
		t.Error(s)
	}
	now = now.Add(repeatPeriod)
	q.Error("failed to heartbeat to", "peer", "a", "error", "cut")
	q.Error("failed to heartbeat to", "peer", "a", "error", "cut")
	if s := lines(); strings.Count(s, "heartbeat") != 1 || !strings.Contains(s, "left_out=19") {
		t.Error(s)
	}
}

// A healthy follower may learn of a commit before it has the entry. That is not logged as a warning.
func TestRepeatLoggerAndMissingEntries(t *testing.T) {
	var out bytes.Buffer
	q := newRepeatLogger(hclog.New(&hclog.LoggerOptions{Output: &out, Level: hclog.Info}))
	q.Warn("failed to get previous log", "previous-index", 2, "last-index", 1, "error", "log not found")
	if out.Len() > 0 {
		t.Error(out.String())
	}
}

// A replica that reaches no majority campaigns twice a second. Most of the lines about that are left out.
func TestRepeatLoggerLimitsCampaigns(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(0, 0)
	q := newRepeatLogger(hclog.New(&hclog.LoggerOptions{Output: &out, DisableTime: true}))
	q.now = func() time.Time { return now }
	for range 60 {
		q.Warn("Election timeout reached, restarting election")
		q.Info("entering candidate state", "node", "r1", "term", 6)
		q.Info("pre-vote campaign failed, waiting for election timeout", "term", 6)
		now = now.Add(repeatPeriod / 20)
	}
	q.Info("election won", "term", 6)
	q.Info("election won", "term", 7)
	if s := out.String(); strings.Count(s, "\n") != 3*3+2 || strings.Count(s, "left_out=19") != 6 {
		t.Error(s)
	}
}

// A replica logs refused connections of another one at most once a minute.
func TestRefusedConnectionsDoNotFillTheLog(t *testing.T) {
	said := &output.Text{}
	cfg := testConfig(t.TempDir())
	cfg.Logger = said.Logger()
	r := openReady(t, cfg)
	stranger := openPort(t, fixedPeer(port.Peer{ID: "stranger", Cluster: "another cluster"}), new(keys.Store), peers.NewTable())
	for range 20 {
		if c, err := stranger.DialAddress(t.Context(), port.KindRaft, r.data.ID,
			r.port.Addr().String()); err == nil {
			_ = c.Close()
			t.Fatal("it was let in")
		}
	}
	mustClose(t, r)
	if n := strings.Count(said.String(), "refused a connection"); n != 1 {
		t.Errorf("%d lines: %s", n, said.String())
	}
}

func TestAppendNames(t *testing.T) {
	for name, c := range map[string]struct {
		id, name string
		want     []string
	}{
		"known":             {"0123456789", "r1", []string{"0123456789", "r1", "01234567…", "r1"}},
		"shortest id":       {"01234567", "r1", []string{"01234567", "r1", "01234567…", "r1"}},
		"id is too short":   {"0123456", "r1", nil},
		"name is not known": {"0123456789", "", nil},
	} {
		if got := appendNames([]string{"x", "y"}, c.id, c.name); !slices.Equal(got,
			append([]string{"x", "y"}, c.want...)) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
