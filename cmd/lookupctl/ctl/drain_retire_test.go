package ctl

import (
	"net/http"
	"strings"
	"testing"
)

func TestDrainRetiresAStoppedNsqd(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes":         ok(nodesJSON),
		"GET /cluster/nsqds": ok(`{"nsqds":[],"drained":[]}`),
		"GET /cluster/history": ok(`{"records":[{"producer":"old:4150"},{"producer":"::1:4150"},` +
			`{"producer":"two:5150"},{"producer":"two:4150"}]}`),
		"POST /producer/drain": ok(`{"message":"DRAINED"}`),
	})
	for args, want := range map[string]struct{ posted, output string }{
		"old":              {"old%3A4150", "retired old:4150"},
		"old -o json":      {"old%3A4150", `"retired":true`},
		"old:4150 -o json": {"old%3A4150", `"drained":false`},
		"old:4151":         {"old%3A4151", "retired old:4151"},
		"http://old:4151":  {"old%3A4151", "retired old:4151"},
		"::1:4150":         {"%3A%3A1%3A4150", "retired ::1:4150"},
		"two":              {"", "choose one of: two:4150, two:5150"},
		"old --wait":       {"", "retire it without --wait"},
		"old --undo":       {"", "unknown nsqd old"},
		"unknown":          {"", "unknown nsqd unknown"},
	} {
		before := len(a.asked(http.MethodPost))
		r := lookupctl(t, a, append([]string{"drain"}, strings.Fields(args)...)...)
		posted := strings.TrimPrefix(strings.Join(a.asked(http.MethodPost)[before:], " "), "/producer/drain?node=")
		output := r.stdout.String() + r.stderr.String()
		if posted != want.posted || !strings.Contains(output, want.output) || (r.code == 0) != (want.posted != "") {
			t.Errorf("drain %s: exit code %d, posted %q: %s", args, r.code, posted, output)
		}
	}
}

func TestRemoteIPYieldsToAnAnnouncedAddress(t *testing.T) { inBubble(t, testRemoteIPYields) }

// Each listed nsqd connects from another IP address than it has announced, as through a proxy.
func testRemoteIPYields(t *testing.T) {
	const ports = `"tcp_port":4150,"http_port":4151`
	a := serve(t, routes{
		"GET /nodes": ok(`{"producers":[
			{"broadcast_address":"b","hostname":"renamed","remote_address":"10.0.0.5:1","topics":["t"],` + ports + `},
			{"broadcast_address":"c","remote_address":"10.0.0.6:1","topics":["t"],` + ports + `},
			{"broadcast_address":"d","remote_address":"10.0.0.7:1","topics":["t"],` + ports + `},
			{"broadcast_address":"e","hostname":"local","remote_address":"127.0.0.1:1","topics":["t"],` + ports + `},
			{"broadcast_address":"127.0.0.1","remote_address":"10.0.0.9:1",` + ports + `},
			{"broadcast_address":"10.0.0.6","remote_address":"10.0.0.8:1",` + ports + `}]}`),
		"GET /cluster/nsqds":    ok(`{"nsqds":[{"broadcast_address":"10.0.0.7",` + ports + `,"sessions":[{}]}]}`),
		"GET /cluster/history":  ok(`{"records":[{"producer":"10.0.0.5:4150"},{"producer":"renamed:4150"}]}`),
		"POST /producer/drain":  ok(`{"message":"DRAINED"}`),
		"POST /topic/tombstone": ok(""),
	})
	for args, want := range map[string]struct {
		code         int
		node, output string
	}{
		"drain 10.0.0.5:4150":             {0, "10.0.0.5%3A4150", "b:4150 connects from the same IP address"},
		"drain 10.0.0.5:4150 --wait":      {1, "", "is not connected"},
		"drain 10.0.0.5:4150 --undo":      {1, "", "is not connected"},
		"drain 10.0.0.5":                  {1, "", "choose one of: b:4150, 10.0.0.5:4150"},
		"topic tombstone t 10.0.0.5:4150": {0, "", "is not connected"},
		"topic tombstone t 10.0.0.6:4150": {0, "", "does not have topic t"},
		"topic tombstone t 127.0.0.1":     {1, "", "another nsqd announces it"},
		"drain 10.0.0.7:4150":             {1, "", "unknown nsqd"}, // It is silent.
		"drain 10.0.0.8:4150":             {0, "10.0.0.6%3A4151", "drained 10.0.0.6:4150"},
		"drain renamed:4150":              {0, "b%3A4151", "drained b:4150"},
	} {
		before := len(a.asked(http.MethodPost))
		r := lookupctl(t, a, strings.Fields(args)...)
		_, node, _ := strings.Cut(strings.Join(a.asked(http.MethodPost)[before:], " "), "node=")
		output := r.stdout.String() + r.stderr.String()
		if r.code != want.code || node != want.node || !strings.Contains(output, want.output) {
			t.Errorf("%s: exit code %d, posted %q: %s", args, r.code, node, output)
		}
	}

	a.set("GET /cluster/history", reply(http.StatusServiceUnavailable, `{"message":"NO_LEADER"}`))
	for _, name := range []string{"10.0.0.5:4150", "stopped"} {
		before := len(a.asked(http.MethodPost))
		r := lookupctl(t, a, "drain", name)
		if r.code != 1 || len(a.asked(http.MethodPost)) > before || !strings.Contains(r.stderr.String(), "leader") {
			t.Errorf("%s without the history: exit code %d: %s%s", name, r.code, &r.stdout, &r.stderr)
		}
	}
}

// The nsqd connects from 10.0.0.1, which the name "local" resolves to. A neighbor may run on port 4250.
func TestNsqdIsFoundAtItsIPAddress(t *testing.T) {
	for _, c := range []struct {
		args, announced string
		responding      string // the broadcast address in the /info at 10.0.0.1:4151, if there is one
		departedPorts   string
		isMeant         bool
	}{
		{"drain 10.0.0.1:4151", "n", "n", "4150", true},
		{"drain http://10.0.0.1:4151", "n", "n", "4150", true},
		{"drain 10.0.0.1:4151", "n", "another", "4150", false},
		{"drain 10.0.0.1:4151", "n", "", "4150", false},
		{"drain 10.0.0.1:4151", "local", "", "4150", false},
		{"drain 10.0.0.1:4151", "local", `un"readable`, "4150", true},
		{"drain 10.0.0.1:4151", "n", `un"readable`, "4150", false},
		{"drain 10.0.0.1:4151", "n", "", "4250", true}, // The neighbor has restarted.
		{"drain 10.0.0.1:4150", "n", "n", "4150", false},
		{"drain 10.0.0.1:4150", "n", "n", "4350", true},
		{"drain 10.0.0.1:4150 --undo --force", "n", "n", "4150", true},
		{"drain 10.0.0.1:4150 --wait", "n", "n", "4150", true},
		{"topic tombstone t 10.0.0.1:4151", "n", "n", "4150", true},
		{"topic tombstone t 10.0.0.1:4150", "n", "n", "4150", true},
		{"drain 10.0.0.1", "n", "n", "4150", true},
		{"drain 10.0.0.1", "n", "n", "4350", false},
		{"drain 10.0.0.1", "n", "n", "4150 4350", false},
	} {
		inBubble(t, func(t *testing.T) {
			if c.responding != "" {
				l, err := hostOf(t).Listen("tcp", "10.0.0.1:4151")
				if err != nil {
					t.Fatal(err)
				}
				serveAt(t, l, routes{"GET /info": ok(`{"broadcast_address":"` + c.responding + `"}`)})
			}
			nodes := `{"broadcast_address":"` + c.announced +
				`","remote_address":"10.0.0.1:1","tcp_port":4150,"http_port":4151,"topics":["t"]}`
			if c.departedPorts == "4250" {
				nodes += `,{"broadcast_address":"10.0.0.1","tcp_port":4250,"http_port":4251}`
			}
			var records []string
			for port := range strings.FieldsSeq(c.departedPorts) {
				records = append(records, `{"producer":"10.0.0.1:`+port+`"}`)
			}
			a := serve(t, routes{
				"GET /nodes":            ok(`{"producers":[` + nodes + `]}`),
				"GET /cluster/history":  ok(`{"records":[` + strings.Join(records, ",") + `]}`),
				"POST /producer/drain":  ok(`{"message":"DRAINED"}`),
				"POST /topic/tombstone": ok(""),
			})
			r := lookupctl(t, a, strings.Fields(c.args)...)
			posted := strings.Join(a.asked(http.MethodPost), " ")
			if strings.Contains(posted, "node="+c.announced+"%3A4151") != c.isMeant {
				t.Errorf("%+v: posted %q: %s%s", c, posted, &r.stdout, &r.stderr)
			}
		})
	}
}

func TestDrainOfAnNsqdThatHasJustStopped(t *testing.T) {
	inBubble(t, testDrainOfAnNsqdThatHasJustStopped)
}

func testDrainOfAnNsqdThatHasJustStopped(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes":           ok(`{"producers":[{"broadcast_address":"n","tcp_port":4150,"http_port":4151}]}`),
		"GET /cluster/nsqds":   ok(`{"nsqds":[],"drained":[]}`),
		"POST /producer/drain": ok(`{"message":"RETIRED"}`),
	})
	if r := lookupctl(t, a, "drain", "n"); r.code != 0 || !strings.HasPrefix(r.stdout.String(), "retired n:4150") {
		t.Errorf("exit code %d: %s%s", r.code, r.stdout.String(), r.stderr.String())
	}
	if r := lookupctl(t, a, "drain", "n", "--wait"); r.code != 1 {
		t.Errorf("exit code %d, although it may have messages left: %s", r.code, &r.stdout)
	}
}

func TestStoppedNsqdThatReturnsDuringItsDrain(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes":           ok(`{"producers":[]}`),
		"GET /cluster/history": ok(`{"records":[{"producer":"n2:4150"}]}`),
		"POST /producer/drain": ok(`{"message":"DRAINED"}`),
	})
	for _, name := range []string{"n2", "n2:4151"} {
		a.set("GET /cluster/nsqds", inOrder(ok(`{"nsqds":[]}`), ok(drainedJSON)))
		if r := lookupctl(t, a, "drain", name); r.code != 0 || !strings.HasPrefix(r.stdout.String(), "drained n2:") {
			t.Errorf("%s: exit code %d: %s%s", name, r.code, &r.stdout, &r.stderr)
		}
	}
}
