package roster

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/health"
)

// ledBy is a fake Raft whose leader has this ID. If it is empty, there is no leader.
type ledBy string

func (ledBy) CurrentTerm() uint64 { return 1 }

func (l ledBy) LeaderWithID() (raft.ServerAddress, raft.ServerID) { return "", raft.ServerID(l) }

// A follower forwards requests to the leader, and retries until it gets a definite result.
func TestRequestsToTheLeader(t *testing.T) {
	errBusy := errors.New("busy")
	for name, c := range map[string]struct {
		leader   string
		response error
		fails    int // fails is how many requests fail first.
		err      error
		took     time.Duration
	}{
		"done":            {leader: "z"},
		"repeated":        {leader: "z", fails: 3, took: 3 * requestRetry},
		"refused":         {leader: "z", response: api.Errorf(api.ErrRejected, "no"), err: api.ErrRejected},
		"never done":      {leader: "z", response: errBusy, err: api.ErrNotCommitted, took: requestTimeout},
		"no leader":       {err: api.ErrNoLeader, took: requestTimeout},
		"a silent leader": {leader: "gone", err: api.ErrNotCommitted, took: requestTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "z")
				l.Leader.Terms = servers.NewLeadership("me", ledBy(c.leader))
				var asked Request
				l.handles("z", func(r Request) (string, error) {
					if c.fails--; c.fails >= 0 {
						return "", errBusy
					}
					asked = r
					return `{"replacing":true}`, c.response
				})
				for what, do := range map[Request]func() error{
					{Verb: verbTransfer, From: "me"}: func() error {
						return l.TransferAway(t.Context())
					},
					{Verb: verbRemove, ID: "me", Leaving: true, Force: true}: func() error {
						return l.RemoveSelf(t.Context(), true)
					},
					{Verb: verbRemove, ID: "me", Leaving: true}: func() error {
						return l.RemoveSelf(t.Context(), false)
					},
					{Verb: verbKeyring, Action: "use", Key: "k"}: func() error {
						k, err := l.Keyring(t.Context(), "use", "k")
						if err == nil && !k.Replacing {
							t.Errorf("keys %+v", k)
						}
						return err
					},
				} {
					fails := c.fails
					begun := time.Now()
					err := do()
					if took := time.Since(begun); !errors.Is(err, c.err) || took != c.took ||
						c.leader == "z" && !errors.Is(c.response, errBusy) && asked != what {
						t.Errorf("%+v: error %v after %s, asked %+v; want %v after %s",
							what, err, took, asked, c.err, c.took)
					}
					c.fails = fails
				}
			})
		})
	}
}

// The leader responds to forwarded requests with their result, and rejects unknown ones.
func TestServeRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		for body, want := range map[string]string{
			`{"verb":"remove","id":"gone"}`: `{"kind":"","reason":"","id":"gone"}`,
			`{"verb":"remove","name":"?"}`:  `"kind":"no such replica"`,
			`{"verb":"transfer","id":"me"}`: `"id":"me"`,
			`{"verb":"keyring"}`:            `has no keys yet`,
			`{"verb":"dance"}`:              `does not support the request \"dance\"`,
			`?`:                             `not a request to the leader`,
		} {
			w := httptest.NewRecorder()
			l.ServeRequest(w, httptest.NewRequest("POST", RequestsPath, strings.NewReader(body)))
			if got := w.Body.String(); !strings.Contains(got, want) || (w.Code == 200) != (body != "?") {
				t.Errorf("%s: status %d, %s; want %s", body, w.Code, got, want)
			}
		}
		l.hasKeys(t)
		if k, err := l.Keyring(t.Context(), "", ""); err != nil || k.Replicas != 3 {
			t.Errorf("keys %+v, error %v", k, err)
		}
	})
}

// Leadership moves to the named replica, or else to the best one. A rejected request does not move
// it.
func TestTransfer(t *testing.T) {
	for name, c := range map[string]struct {
		to     string
		before func(*testing.T, *leading)
		leads  string
		err    string
	}{
		"to one": {to: "y", leads: "y"},
		"to the best": {
			before: func(_ *testing.T, l *leading) { l.Others["y"].Stats.WriteMS = health.SlowWrite.Milliseconds() },
			leads:  "z",
		},
		"to the leader":   {to: "me", leads: "me"},
		"to nobody known": {to: "?", leads: "me", err: "no replica in this cluster is called ?"},
		"to a non-voter": {
			to:     "new",
			before: func(t *testing.T, l *leading) { l.Newcomer(t, "new"); l.AddNonvoter(t, "new") },
			leads:  "me",
			err:    "does not vote",
		},
		"to one that is off": {
			to:     "y",
			before: func(_ *testing.T, l *leading) { l.Cuts("y") },
			leads:  "me",
			err:    "replica y is not responding",
		},
		"to one whose disk hangs": {
			to:     "y",
			before: func(_ *testing.T, l *leading) { l.Others["y"].Stats.WriteMS = health.HangingWrite.Milliseconds() },
			leads:  "me",
			err:    "a write to its disk takes 1s",
		},
		"to the best, which is not a reader": {
			before: func(_ *testing.T, l *leading) { l.restartsAsReader("y") },
			leads:  "z",
		},
		"to one far behind": {
			to: "y",
			before: func(t *testing.T, l *leading) {
				l.Others["y"].Disconnect(l.Raft)
				for range health.FarBehind {
					l.Raft.Apply([]byte("entry"), time.Minute)
				}
				l.Settle(t)
			},
			leads: "me",
			err:   "log entries",
		},
		"while all are off": {
			before: func(_ *testing.T, l *leading) {
				delete(l.Others, "y")
				delete(l.Others, "z")
			},
			leads: "me",
			err:   "no other voter is responding",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				if c.before != nil {
					c.before(t, l)
				}
				leader, err := l.Transfer(t.Context(), c.to)
				if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) ||
					err == nil && leader != c.leads || l.Terms.Term().Leader != c.leads {
					t.Errorf("got %q, error %v, leader %q; want %q, error %q",
						leader, err, l.Terms.Term().Leader, c.leads, c.err)
				}
			})
		})
	}
}

// A transfer request is retried if its response was lost. It must not move leadership a second
// time.
func TestTransferIsNotDoneTwice(t *testing.T) {
	l := leads(t)
	away := Request{Verb: verbTransfer, From: "a former leader"}
	if id, err := l.handle(t.Context(), away); err != nil || id != l.Data.ID {
		t.Errorf("leader %q, error %v", id, err)
	}
	if err := l.Raft.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	if _, err := l.handle(t.Context(), away); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("not the leader: error %v", err)
	}
}
