package leadership

import (
	"net"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

func TestProbeIsDue(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		link                linkState
		failing, busy, want bool
	}{
		"never probed":         {want: true},
		"probed recently":      {link: linkState{probed: now}},
		"busy with a transfer": {busy: true},
		"replication fails": {
			link:    linkState{probed: now.Add(-probeRetry)},
			failing: true,
			busy:    true,
			want:    true,
		},
		"fails, but a probe passed": {link: linkState{probed: now}, failing: true},
		"the replica reconnected":   {link: linkState{probed: now, suspect: true}, want: true},
		"the last probe was lost":   {link: linkState{probed: now, lost: 1}, want: true},
		"a probe is still running":  {link: linkState{probing: true, lost: 1}, failing: true},
	} {
		if got := c.link.due(now, c.failing, c.busy); got != c.want {
			t.Errorf("%s: due is %v", name, got)
		}
	}
}

// A symptom on one link makes the leader probe all links, because a broken link to an idle replica
// shows no symptoms of its own.
func TestSymptomOnOneLinkProbesAll(t *testing.T) {
	w := leads(t)
	for name, symptom := range map[string]func(){
		"a lost probe": func() { w.endProbe("a", true) },
		"a reconnect":  w.NoteReconnect,
	} {
		w.keepLinks([]string{"a", "idle"})
		w.beginProbe("idle")
		w.endProbe("idle", false)
		if w.beginProbe("idle") {
			t.Fatal("a probe is due without a symptom")
		}
		symptom()
		if !w.beginProbe("idle") {
			t.Errorf("no probe after %s", name)
		}
		w.keepLinks(nil)
	}
}

// timingOut is an http.RoundTripper whose requests all time out.
type timingOut struct{}

func (timingOut) RoundTrip(*http.Request) (*http.Response, error) { return nil, os.ErrDeadlineExceeded }

// A probe that times out is lost only if heartbeats get through and this process was running.
func TestWhenAProbeIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, network := leads(t), plainraft.NewNetwork(t)
		l.Coordinator.Client = rpc.NewClientWithTransport(timingOut{}, l.Peers)
		own, follower := network.Listen(), plainraft.Transport(network.Listen(), time.Minute)
		defer plainraft.CloseWire(follower)
		go func() {
			beat := <-follower.Consumer()
			beat.Respond(&raft.AppendEntriesResponse{Term: 2}, nil)
		}()
		transport := l.dials(t, func(string) (net.Conn, error) { return own.Dial(follower.LocalAddr(), time.Second) })
		defer plainraft.CloseWire(transport)
		err := transport.AppendOnce("y", "y", &raft.AppendEntriesRequest{Term: 2}, new(raft.AppendEntriesResponse))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			id           string
			paused, want bool
		}{{"y", false, true}, {"y", true, false}, {"silent", false, false}} {
			l.Paused = func(time.Time) bool { return c.paused }
			if l.losesProbe(t.Context(), 2, c.id) != c.want {
				t.Errorf("%+v", c)
			}
		}
	})
}
