package ctl

import (
	"net/http"
	"strings"
	"testing"
)

func TestRemoveAndTransfer(t *testing.T) {
	for _, c := range []struct {
		args           string
		response       http.HandlerFunc
		code           int
		call           string
		stdout, stderr string
	}{
		{"remove r3", ok(`{"message":"REMOVED","id":"3"}`), 0, "/cluster/remove?name=r3", "removed r3 (id 3)\n", ""},
		{"-o json remove r3", ok(`{"message":"REMOVED","id":"3"}`), 0, "/cluster/remove?name=r3",
			`{"name":"r3","id":"3"}` + "\n", ""},
		{"remove --id 3", ok(`{"message":"REMOVED","id":"3"}`), 0, "/cluster/remove?id=3", "removed (id 3)\n", ""},
		{"remove r3 --id 3", ok(`{"message":"REMOVED","id":"3"}`), 0,
			"/cluster/remove?id=3&name=r3", "removed r3 (id 3)\n", ""},
		{"remove r2", reply(409, `{"message":"REMOVE_REFUSED","reason":"r2 is alive: ask it to leave"}`),
			1, "/cluster/remove?name=r2", "",
			"lookupctl: http://a returned REMOVE_REFUSED: r2 is alive: ask it to leave\n"},
		{"remove r9", reply(404, `{"message":"NO_SUCH_REPLICA","reason":"there is no r9: see lookupctl members"}`),
			1, "/cluster/remove?name=r9", "",
			"lookupctl: http://a returned NO_SUCH_REPLICA: there is no r9: see lookupctl members\n"},
		{"transfer", ok(`{"message":"TRANSFERRED","leader":"r2"}`), 0, "/cluster/transfer",
			"r2 is now the leader\n", ""},
		{"transfer r2 -o json", ok(`{"message":"TRANSFERRED","leader":"r2"}`), 0,
			"/cluster/transfer?name=r2", `{"leader":"r2"}` + "\n", ""},
		{"transfer r3", reply(409, `{"message":"TRANSFER_REFUSED","reason":"r3 is gone"}`), 1,
			"/cluster/transfer?name=r3", "",
			"lookupctl: http://a returned TRANSFER_REFUSED: r3 is gone\n"},
	} {
		a := serve(t, routes{"POST /cluster/remove": c.response, "POST /cluster/transfer": c.response})
		lookupctl(t, a, strings.Fields(c.args)...).want(t, c.code, c.stdout, c.stderr)
		if got := a.asked("POST"); len(got) != 1 || got[0] != c.call {
			t.Errorf("%s: posted %q, want %s", c.args, got, c.call)
		}
	}
}

// nsqds keep a removed replica in their lookupd addresses, so remove suggests enroll.
func TestRemoveSuggestsEnroll(t *testing.T) {
	a := serve(t, routes{
		"POST /cluster/remove?name=r3": ok(`{"message":"REMOVED","id":"3"}`),
		"GET /cluster/nsqds":           ok(`{"nsqds":[{"broadcast_address":"n1"}]}`),
	})
	lookupctl(t, a, "remove", "r3").want(t, 0, "removed r3 (id 3)\n",
		"nsqds may still list the removed replica as a lookupd; to drop it, run: "+
			"lookupctl --addr http://a enroll --all\n")
}
