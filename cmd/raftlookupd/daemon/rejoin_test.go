package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func (r *running) status() (api.Status, error) {
	var s api.Status
	code, body := r.get("/cluster/status")
	if code != http.StatusOK {
		return s, fmt.Errorf("%d %s", code, body)
	}
	return s, json.Unmarshal([]byte(body), &s)
}

func (r *running) becomes(role string) {
	r.t.Helper()
	eventually.True(r.t, soon, "role "+role, func() error {
		s, err := r.status()
		if err == nil && string(s.Role) != role {
			err = fmt.Errorf("it is %s: %s%s", s.Role, s.Reason, s.WaitingFor)
		}
		return err
	})
}

// A daemon keeps its addresses when its replica joins, leaves, and joins again.
func TestJoinAndLeaveInOneProcess(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		first, second := m.start(testConfig(t, "r1")), m.start(testConfig(t, "r2"))
		n, _ := first.identified(4150)
		n.ok("REGISTER topic")
		before := second.Addresses()
		for range 2 {
			second.post("/cluster/join?address=" + first.Addresses().Gossip)
			second.becomes("voter")
			eventually.True(t, soon, "the registry is there", func() error {
				if !second.lists("topic", 4150) {
					return errors.New("it is not")
				}
				return nil
			})
			second.post("/cluster/leave")
			// Wait for the restart, because until then the ports may close at any moment.
			eventually.True(t, soon, "it has started again", func() error {
				s, err := second.status()
				if err == nil && !strings.Contains(s.WaitingFor, "has left its cluster") {
					err = fmt.Errorf("it is %s: %s", s.Role, s.WaitingFor)
				}
				return err
			})
			if code, body := second.get("/readyz"); code != http.StatusServiceUnavailable {
				t.Errorf("readyz after it left: %d %s", code, body)
			}
			// The replica must close the connection, so that the nsqd goes elsewhere.
			if got, _ := io.ReadAll(second.dial()); len(got) > 0 {
				t.Errorf("an nsqd received %q, want a closed connection", got)
			}
		}
		if got := second.Addresses(); got != before {
			t.Errorf("addresses %+v, were %+v", got, before)
		}
		code, body := first.send("/cluster/leave", "")
		if code != http.StatusConflict || !strings.Contains(body, `"message":"LEAVE_REFUSED","reason":"`) {
			t.Errorf("leave on the last replica: got %d %s, want 409", code, body)
		}
		for path, want := range map[string]int{
			"/cluster/remove?name=nobody":       http.StatusNotFound,
			"/cluster/join?address=127.0.0.1:1": http.StatusConflict,
		} {
			if code, body := first.send(path, ""); code != want {
				t.Errorf("%s: %d %s", path, code, body)
			}
		}
	})
}
