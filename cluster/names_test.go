package cluster

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestRaftLogsNames(t *testing.T) {
	const id, other = "96bb37980d5298778125299782d21262", "1d9ec334c7922e2dc98e45730089ff10"
	var out bytes.Buffer
	l := namingLogger{hclog.New(&hclog.LoggerOptions{Output: &out, DisableTime: true}), func() []string {
		return []string{id, "r2", id[:8] + "…", "r2"}
	}}
	server := raft.Server{ID: id, Address: id}
	for want, log := range map[string]func(){
		`peer=r2`: func() { l.Error("failed to heartbeat to", "peer", id) },
		`peer=r2 error="dial replica r2: no"`: func() {
			l.Warn("failed to", "peer", server, "error", errors.New("dial replica 96bb3798…: no"))
		},
		`follower="Node at r2 [Follower]"`: func() {
			l.Info("entering follower state", "follower", "Node at "+id+" [Follower]")
		},
		`servers="[{Suffrage:Voter ID:r2 Address:r2}]"`: func() {
			l.Info("initial configuration", "servers", hclog.Fmt("%+v", []raft.Server{server}))
		},
		`peer=` + other + ` term=4`: func() { l.Info("vote granted", "peer", other, "term", 4) },
	} {
		out.Reset()
		if log(); !strings.Contains(out.String(), want) {
			t.Errorf("%s, want %s", out.String(), want)
		}
	}
}

// Raft's log lines have the name of a replica that is gone, and not its id.
func TestNoLineOfRaftHasAnID(t *testing.T) {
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
}
