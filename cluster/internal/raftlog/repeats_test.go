package raftlog

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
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

// A former leader's transport withholds heartbeats for as long as its last snapshot is under way.
func TestRepeatLoggerDropsRequestsOfAnEndedTerm(t *testing.T) {
	var out bytes.Buffer
	q := newRepeatLogger(hclog.New(&hclog.LoggerOptions{Output: &out}))
	q.Error("failed to heartbeat to", "peer", "a", "error", raft.ErrLeadershipLost)
	q.Error("failed to heartbeat to", "peer", "a", "error", io.EOF)
	if s := out.String(); strings.Count(s, "\n") != 1 || !strings.Contains(s, "EOF") {
		t.Error(s)
	}
}

// A replica without a quorum campaigns twice a second. Most of the resulting log lines are
// suppressed.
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
