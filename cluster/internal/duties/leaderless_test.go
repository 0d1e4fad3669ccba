package duties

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
)

// ledBy is a fake Raft whose leader has this ID. If it is empty, there is no leader.
type ledBy string

func (ledBy) CurrentTerm() uint64 { return 1 }

func (l ledBy) LeaderWithID() (raft.ServerAddress, raft.ServerID) { return "", raft.ServerID(l) }

// A follower forwards requests to the leader, and retries until it gets a definite result.
func TestRequestsToTheLeader(t *testing.T) {
	errBusy := errors.New("busy")
	for name, c := range map[string]struct {
		leader string
		answer error
		fails  int // fails is how many requests fail first.
		err    error
		took   time.Duration
	}{
		"done":            {leader: "z"},
		"repeated":        {leader: "z", fails: 3, took: 3 * requestRetry},
		"refused":         {leader: "z", answer: api.Errorf(api.ErrRefused, "no"), err: api.ErrRefused},
		"never done":      {leader: "z", answer: errBusy, err: api.ErrNotCommitted, took: requestTimeout},
		"no leader":       {err: api.ErrNoLeader, took: requestTimeout},
		"a silent leader": {leader: "gone", err: api.ErrNotCommitted, took: requestTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "z")
				l.leadership = servers.NewLeadership("me", ledBy(c.leader))
				var asked Request
				l.others["z"].asked = func(r Request) (string, error) {
					if c.fails--; c.fails >= 0 {
						return "", errBusy
					}
					asked = r
					return `{"replacing":true}`, c.answer
				}
				for what, do := range map[Request]func() error{
					{Verb: verbTransfer, From: "me"}: func() error {
						return l.TransferAway(t.Context())
					},
					{Verb: verbRemove, ID: "me", Leaving: true, Force: true}: func() error {
						return l.RemoveSelf(t.Context(), true)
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
						c.leader == "z" && !errors.Is(c.answer, errBusy) && asked != what {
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
