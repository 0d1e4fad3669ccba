package ctl

import (
	"strings"
	"testing"
)

// The error of a refusal without a leader or a cluster contains the reason.
func TestRefusalsAreExplained(t *testing.T) {
	const members = `,"members":[{"name":"r1","id":"1","role":"voter","alive":true},{"name":"r2","id":"2","role":"voter"},{"name":"r3","id":"3","role":"voter"}]`
	for name, c := range map[string]struct {
		message, status, want string
	}{
		"majority lost": {"NO_LEADER", `"role":"voter"` + members,
			"r2 and r3 do not answer: they may be down, paused, or cut off; changes are stopped, because they need 2 voters; lookups go on; " +
				"on r2 and r3, if systemd runs it there: `sudo systemctl restart raftlookupd`; " +
				"if too many disks are lost or came back empty, restarting does not help, " +
				"and you must recover one surviving replica: `raftlookupd recover -help`\n"},
		"left": {"NOT_READY", `"role":"none","waiting_for":"it has left its cluster"`,
			"r1 is not in a cluster: it has left its cluster\n"},
	} {
		t.Run(name, func(t *testing.T) {
			a := serve(t, routes{"GET /cluster/status": ok(`{"name":"r1","id":"1",` + c.status + `}`),
				"GET /topics": reply(503, `{"message":"`+c.message+`"}`)})
			lookupctl(t, a, "topics").want(t, 1, "", "lookupctl: http://a returned "+c.message+": "+c.want)
			r := lookupctl(t, a, "--addr", a.URL, "--addr", dead(t), "topics") // which wraps the refusal
			if !strings.Contains(r.stderr.String(), strings.TrimSpace(c.want)+" (no response: http://") {
				t.Errorf("with another replica that is silent: %s", r.stderr.String())
			}
		})
	}
}

// A replica without a cluster may have kept the change for the cluster that it will join.
func TestKeptOrDropped(t *testing.T) {
	for pending, want := range map[string]string{
		"0": "",
		"1": "; the change may still be applied; check with 'lookupctl topics' before retrying",
	} {
		a := serve(t, routes{"POST /topic/create": reply(503, `{"message":"NO_LEADER"}`),
			"GET /cluster/status": ok(
				`{"name":"r1","id":"1","role":"none","waiting_for":"others","registry":{"pending":` + pending + `}}`)})
		lookupctl(t, a, "topic", "create", "t").want(t, 1, "",
			"lookupctl: http://a returned NO_LEADER: r1 is not in a cluster: others"+want+"\n")
	}
}
