package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// fakeAdmin echoes its arguments in its results.
type fakeAdmin struct {
	Operations
	err error
}

// withOperations returns a replica that uses the given operations.
func withOperations(t *testing.T, o Operations) *fakeReplica {
	f := newFakeReplica(t)
	f.Operations = o
	f.status = func(context.Context) api.Status { return api.Status{} }
	return f
}

func (f fakeAdmin) Join(_ context.Context, address, discard string) (bool, error) {
	if address == "full:1" && discard != "d" {
		return false, &api.OwnRegistryError{
			Rejection:   api.Errorf(api.ErrRejected, "why"),
			Destination: api.Destination{ID: "1", HTTP: "full:2"},
		}
	}
	return address == "member:1", f.err
}

func (f fakeAdmin) Leave(_ context.Context, force bool) error {
	if !force {
		return api.Errorf(api.ErrRejected, "one, two")
	}
	return f.err
}

func (f fakeAdmin) Remove(_ context.Context, name, id string) (string, error) {
	return name + "/" + id, f.err
}

func (f fakeAdmin) Keyring(_ context.Context, action, key string) (api.Keyring, error) {
	return api.Keyring{Keys: []api.SharedKey{{Purpose: api.KeyPurpose(action), Fingerprint: key}}}, f.err
}

func (f fakeAdmin) Transfer(_ context.Context, name string) (string, error) {
	return "to " + name, f.err
}

func TestAdministration(t *testing.T) {
	s := start(t, Config{Replica: withOperations(t, fakeAdmin{})})
	for _, c := range []struct{ request, code, body string }{
		{"/cluster/join?address=a:1", "200", `{"message":"JOINING"}`},
		{"/cluster/join?address=member:1", "200", `{"message":"MEMBER"}`},
		{"/cluster/join?address=full:1", "409",
			`{"destination":{"id":"1","http":"full:2"},"message":"JOIN_REFUSED","reason":"why"}`},
		{"/cluster/join?address=full:1&discard=d", "200", `{"message":"JOINING"}`},
		{"/cluster/join", "400", `{"message":"MISSING_ARG_ADDRESS"}`},
		{"/cluster/join?address=", "400", `{"message":"MISSING_ARG_ADDRESS"}`},
		{"/cluster/join?address=%zz", "400", `{"message":"INVALID_REQUEST"}`},
		{"/cluster/leave", "409", `{"message":"LEAVE_REFUSED","reason":"one, two"}`},
		{"/cluster/leave?force=false", "409", `{"message":"LEAVE_REFUSED","reason":"one, two"}`},
		{"/cluster/leave?force=true", "200", `{"message":"LEFT"}`},
		{"/cluster/leave?force=maybe", "400", `{"message":"INVALID_ARG_FORCE"}`},
		{"/cluster/leave?force=%zz", "400", `{"message":"INVALID_REQUEST"}`},
		{"/cluster/remove?name=r1", "200", `{"id":"r1/","message":"REMOVED"}`},
		{"/cluster/remove?id=x", "200", `{"id":"/x","message":"REMOVED"}`},
		{"/cluster/remove", "400", `{"message":"MISSING_ARG_NAME"}`},
		{"/cluster/remove?%zz", "400", `{"message":"INVALID_REQUEST"}`},
		{"/cluster/transfer", "200", `{"leader":"to ","message":"TRANSFERRED"}`},
		{"/cluster/transfer?name=r2", "200", `{"leader":"to r2","message":"TRANSFERRED"}`},
		{"/cluster/transfer?%zz", "400", `{"message":"INVALID_REQUEST"}`},
		{"/cluster/keyring", "400", `{"message":"MISSING_ARG_ACTION"}`},
		{"/cluster/keyring?action=use&key=ab", "200", keyringOf("use", "ab")},
	} {
		expectResponse(t, s, "POST "+c.request, c.code, c.body)
	}
	expectResponse(t, s, "GET /cluster/keyring?action=use", "200", keyringOf("", ""))
	expectResponse(t, s, "GET /cluster/leave", "405", `{"message":"METHOD_NOT_ALLOWED"}`)
}

// forcingAdmin removes the dead voter r3 when it leaves. Meanwhile r4 leaves by itself, and the
// leader cleans up the dead reader r5.
type forcingAdmin struct {
	fakeAdmin
	removed *atomic.Bool
}

func (f forcingAdmin) Leave(context.Context, bool) error {
	f.removed.Store(true)
	return f.err
}

func TestParametersThatWouldNarrowARequest(t *testing.T) {
	const deletion = `{"action":"delete","topic":"t"}`
	for _, c := range []struct {
		target, body string
		rejected     bool
	}{
		{"/cluster/leave?force=true&name=r2", "", true},
		{"/cluster/leave?force=true&name=", "", true},
		{"/cluster/leave?force=true&name=r", "", true},
		{"/cluster/leave?force=true&name=r10", "", true},
		{"/cluster/leave?force=true&name=r1.example.org", "", true},
		{"/cluster/leave?force=true&name=r1&id=2", "", true},
		{"/cluster/leave?force=true&name=r2&id=1", "", true},
		{"/cluster/leave?force=true&id=10", "", true},
		{"/cluster/leave?force=true&name=*.example.com", "", true},
		{"/cluster/leave?force=true&id=2", "", true},
		{"/cluster/leave?force=true&dry_run=true", "", true},
		{"/cluster/leave?force=true&name=r1.example.com&id=1&dry_run=false&other=x", "", false},
		{"/cluster/leave?force=true&name=r1", "", false},
		{"/cluster/leave?force=true&name=r1&id=", "", false},
		{"/cluster/leave?force=true&name=&id=1", "", false},
		{"/cluster/leave?force=true&id=", "", true},
		{"/cluster/remove?name=r2&dry_run=1", "", true},
		{"/cluster/join?address=a:1&dry_run=true", "", true},
		{"/cluster/transfer?dry_run=true", "", true},
		{"/cluster/snapshot/saved?dry_run=true", "", true},
		{"/cluster/keyring?action=use&key=ab&dry_run=true", "", true},
		{"/topic/undelete?topic=t&dry_run=true", "", true},
		{"/channel/undelete?topic=t&channel=c&dry_run=true", "", true},
		{"/topic/create?topic=t&dry_run=true", "", false}, // nsqlookupd ignores it too.
		{"/cluster/restore?dry_run=true", "x", true},
		{"/cluster/restore?dry-run=true", "x", true},
		{"/cluster/restore/topics?topic=t&dry-run=true", "x", true},
		{"/topics/apply?dry-run", deletion, true},
		{"/topics/apply?dry-run=false", deletion, false},
		{"/topic/create?topic=t&dry-run=true", "", false},
		{"/cluster/restore?topic=t", "x", true},
		{"/cluster/restore/preview?topic=t", "x", true},
		{"/producer/drain?node=n:4151&dry_run=true", "", true},
		{"/topics/apply?dry_run=true", deletion, true},
		{"/topics/apply?dry_run", deletion, true},
		{"/topics/apply?dry_run=false&dry_run=true", deletion, true},
		{"/topics/apply?dry_run=false&other=%zz", deletion, false},
		{"/topics/apply", `{"action":"delete","topic":"t","channels":["a"]}`, true},
		{"/topics/apply", `{"action":"delete","topic":"t","channels":[]}`, true},
		{"/topics/apply", `{"action":"delete","topic":"t","channels":"a"}`, true},
		{"/topics/apply", `{"action":"create","topic":"t","channels":["a"]}`, true},
		{"/topics/apply", `{"action":"create","topic":"t","channels":[]}`, false},
		{"/topics/apply", `{"action":"delete","topic":"t","channel":"","nsqds":["n:4151"]}`, false},
	} {
		replica := withOperations(t, fakeAdmin{})
		s := New(Config{Replica: replica, Info: Info{ID: "1", Name: "r1.example.com"}})
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, httptest.NewRequest(http.MethodPost, c.target, strings.NewReader(c.body)))
		if c.rejected && (w.Code != http.StatusBadRequest || len(replica.takeProposed()) > 0) {
			t.Errorf("%s %s was not rejected: %d %s", c.target, c.body, w.Code, w.Body)
		} else if !c.rejected && w.Code != http.StatusOK {
			t.Errorf("%s %s: %d %s", c.target, c.body, w.Code, w.Body)
		}
	}
}

func TestForcedLeaveReportsRemovals(t *testing.T) {
	const failed = `503 {"message":"NOT_COMMITTED",` +
		`"reason":"this replica failed to leave after removing [r3 (id c)]: no"}`
	for want, err := range map[string]error{
		`200 {"message":"LEFT","removed":[{"name":"r3","id":"c"}]}`: nil,
		failed: api.Errorf(api.ErrRejected, "no"),
	} {
		admin := forcingAdmin{fakeAdmin{err: err}, new(atomic.Bool)}
		replica := withOperations(t, admin)
		replica.status = func(context.Context) api.Status {
			members := []api.Member{
				{Name: "r1", ID: "a", Role: "leader"},
				{Name: "r2", ID: "b", Role: "voter"},
				{Name: "r3", ID: "c", Role: "voter"},
				{Name: "r4", ID: "d", Role: "voter", Alive: true},
				{Name: "r5", ID: "e", Role: "reader"},
			}
			if admin.removed.Load() {
				// Gossip may still list a replica that has been removed.
				members = append(members[:1], api.Member{Name: "r3", ID: "c", Role: api.RoleNone})
			}
			return api.Status{ID: "b", Members: members}
		}
		code, body, _ := strings.Cut(want, " ")
		expectResponse(t, start(t, Config{Replica: replica}), "POST /cluster/leave?force=true", code, body)
	}
}

func keyringOf(action, key string) string {
	return `{"keys":[{"purpose":"` + action + `","fingerprint":"` + key +
		`","in_use":false,"installed":0,"used_by":0}],"replicas":0,"replacing":false,"waiting":null}`
}

func TestAdministrationThatFails(t *testing.T) {
	for want, err := range map[string]error{
		`503 {"message":"NO_LEADER"}`: api.ErrNoLeader,
		`502 {"message":"NO_ANSWER","reason":"x: ask \"r2\""}`: fmt.Errorf("x: %w",
			api.Errorf(api.ErrNoResponse, `ask "r2"`)),
		`500 {"message":"INTERNAL_ERROR"}`:                      errors.New("secret"),
		`404 {"message":"NO_SUCH_REPLICA","reason":"line one"}`: api.Errorf(api.ErrNoSuchReplica, "line one"),
	} {
		s := start(t, Config{Replica: withOperations(t, fakeAdmin{err: err})})
		code, body, _ := strings.Cut(want, " ")
		for _, route := range []string{"/cluster/join?address=a", "/cluster/leave?force=true",
			"/cluster/remove?name=a", "/cluster/transfer", "/cluster/keyring?action=rotate"} {
			expectResponse(t, s, "POST "+route, code, body)
		}
	}
}

func expectResponse(t *testing.T, s *running, request, code, body string) {
	t.Helper()
	got := exchange(t, s.addr, request, "")
	if !strings.HasPrefix(got, "HTTP/1.1 "+code+" ") || !strings.HasSuffix(got, "\r\n\r\n"+body) {
		t.Errorf("%s: %q, want %s %s", request, got, code, body)
	}
}
