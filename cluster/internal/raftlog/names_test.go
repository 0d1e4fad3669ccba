package raftlog

import (
	"bytes"
	"errors"
	"slices"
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
