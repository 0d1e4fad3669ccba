package ctl

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

// threeReplicas returns a cluster whose replicas serve /cluster/fingerprint with the given
// handlers.
func threeReplicas(t *testing.T, r1, r2, r3 http.HandlerFunc, r3alive bool) (a, b, c *fake) {
	t.Helper()
	b, c = serve(t, routes{"GET /cluster/fingerprint": r2}), serve(t, routes{"GET /cluster/fingerprint": r3})
	status := func(index int) http.HandlerFunc {
		return ok(fmt.Sprintf(`{"name":"r1","id":"1","registry":{"index":%d},"members":[`+
			`{"name":"r1","id":"1","role":"voter","alive":true,"addresses":{"http":"192.0.2.1:1"}},`+
			`{"name":"r2","id":"2","role":"leader","alive":true,"addresses":{"http":%q}},`+
			`{"name":"r3","id":"3","role":"reader","alive":%v,"addresses":{"http":%q}},`+
			`{"name":"r4","id":"4","role":"none","alive":true,"addresses":{"http":"192.0.2.1:1"}}]}`,
			index, b.host(), r3alive, c.host()))
	}
	a = serve(t, routes{"GET /cluster/fingerprint": r1, "GET /cluster/status": inOrder(status(7), status(9))})
	return a, b, c
}

// printed serves the fingerprint fp for any index.
func printed(fp string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `{"index":`+r.URL.Query().Get("index")+`,"fingerprint":"`+fp+`"}`)
	}
}

const startAnew = "; resetting the replica is safe only if the other voters are healthy and have a quorum " +
	"without it (with two voters, add a third); " +
	"if they do, stop the replica that differs, save its log for a bug report, move the files out of its " +
	"data path (only raft.db, votes, snapshots, replica.json, lives.json, keys.json, peers.json, backup.json, lock) " +
	"and start it again\n"

func TestVerify(t *testing.T) {
	const head = "NAME  INDEX  FINGERPRINT  VERDICT\n"
	const incomplete = "lookupctl: could not compare all replicas at index "
	tooOld := reply(410, `{"message":"INDEX_TOO_OLD"}`)
	for _, c := range []struct {
		name           string
		r1, r2, r3     http.HandlerFunc
		dead           bool
		code           int
		stdout, stderr string
	}{
		{"same", printed("f"), printed("f"), printed("f"), false, 0,
			head + "r1    7      f            same\nr2    7      f            same\nr3    7      f            same\n",
			""},
		{"one differs from the leader", printed("x"), printed("f"), printed("f"), false, 1,
			head + "r1    7      x            differs\nr2    7      f            same\nr3    7      f           " +
				" same\n",
			"lookupctl: the registry differs at index 7 on r1" + startAnew},
		{"one is gone", printed("f"), printed("f"), printed("f"), true, 1,
			head + "r1    7      f            same\nr2    7      f            same\nr3    -      -            gone\n",
			incomplete + "7: restart or remove r3 (gone)\n"},
		{"one differs and one is gone", printed("f"), printed("x"), printed("f"), true, 1,
			head + "r1    7      f            differs\nr2    7      x            same\nr3    -      -           " +
				" gone\n",
			"lookupctl: the registry differs at index 7 on r1" + startAnew},
		{"the leader hangs up", printed("f"), hangUp, printed("f"), false, 1,
			head + "r1    7      f            same\n" +
				"r2    -      -            no answer: connection closed before the response was complete\n" +
				"r3    7      f            same\n",
			incomplete + "7: could not get a fingerprint from r2 (no answer: connection closed before the response " +
				"was complete), so try again\n"},
		{"one is behind", printed("f"), printed("f"), reply(503, `{"message":"INDEX_NOT_REACHED"}`), false, 1,
			head + "r1    7      f            same\nr2    7      f            same\n" +
				"r3    -      -            no answer: INDEX_NOT_REACHED\n",
			incomplete + "7: could not get a fingerprint from r3 (no answer: INDEX_NOT_REACHED), so try again\n"},
		{"one answers another index", printed("f"), printed("f"), ok(`{"index":6,"fingerprint":"f"}`), false, 1,
			head + "r1    7      f            same\nr2    7      f            same\n" +
				"r3    -      -            answers for index 6\n",
			incomplete + "7: could not get a fingerprint from r3 (answers for index 6), so try again\n"},
		{"one rejects the request", printed("f"), printed("f"), reply(400, `{"message":"BAD","reason":"no"}`), false, 1,
			head + "r1    7      f            same\nr2    7      f            same\n" +
				"r3    -      -            no answer: BAD\n",
			incomplete + "7: http://c returned BAD: no\n"},
		{"too old once", printed("f"), inOrder(tooOld, printed("f")), printed("f"), false, 0,
			head + "r1    9      f            same\nr2    9      f            same\nr3    9      f            same\n",
			""},
		{"too old", printed("f"), tooOld, printed("f"), false, 1,
			head + "r1    9      f            same\nr2    -      -            no answer: INDEX_TOO_OLD\n" +
				"r3    9      f            same\n",
			incomplete + "9: could not get a fingerprint from r2 (no answer: INDEX_TOO_OLD), so try again\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, _, third := threeReplicas(t, c.r1, c.r2, c.r3, !c.dead)
			r := &run{names: []string{third.host(), "c"}}
			r.do(t, "--addr", a.URL, "verify").want(t, c.code, c.stdout, c.stderr)
		})
	}
	a, b, c := threeReplicas(t, printed("f"), printed("f"), printed("f"), true)
	r := &run{names: []string{b.host(), "b", c.host(), "c"}}
	r.do(t, "--addr", a.URL, "-o", "json", "verify").want(t, 0, `{"index":7,"agree":true,"replicas":[`+
		`{"name":"r1","id":"1","http":"192.0.2.1:1","index":7,"fingerprint":"f","verdict":"same"},`+
		`{"name":"r2","id":"2","http":"b","index":7,"fingerprint":"f","verdict":"same"},`+
		`{"name":"r3","id":"3","http":"c","index":7,"fingerprint":"f","verdict":"same"}]}`+"\n", "")
}

// A replica that only this machine cannot reach is healthy, so verify must not suggest removing it.
func TestVerifyFromElsewhere(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/fingerprint": printed("f"),
		"GET /cluster/status": ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[` +
			`{"name":"r1","id":"1","role":"leader","alive":true},` +
			`{"name":"r2","id":"2","role":"voter","alive":true,"addresses":{"http":"127.0.0.1:1"}}]}`),
	})
	lookupctl(t, a, "verify").want(t, 1, "NAME  INDEX  FINGERPRINT  VERDICT\nr1    7      f            same\n"+
		"r2    -      -            cannot be reached from here: dial tcp 127.0.0.1:1: connect: connection refused\n",
		"lookupctl: could not compare all replicas at index 7: this machine cannot reach r2, although the cluster "+
			"can, "+
			"so run verify inside the replicas' network, such as on a replica's machine or in its container\n")
}

// verify describes an unresponsive replica in the same words as members.
func TestVerifyWhileOneIsPaused(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/fingerprint": printed("f"),
		"GET /cluster/status": ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[` +
			`{"name":"r1","id":"1","role":"leader","alive":true},{"name":"r2","id":"2","role":"voter",` +
			`"alive":false,"health":"does not answer"}]}`),
	})
	lookupctl(t, a, "verify").want(t, 1,
		"NAME  INDEX  FINGERPRINT  VERDICT\nr1    7      f            same\n"+
			"r2    -      -            does not answer\n",
		"lookupctl: could not compare all replicas at index 7: restart or remove r2 (does not answer)\n")
}

func TestVerifyWithNothingToCompare(t *testing.T) {
	a := serve(t, routes{"GET /cluster/status": ok(`{"name":"r1","id":"1"}`)})
	lookupctl(t, a, "verify").want(t, 1, "",
		"lookupctl: r1 has not applied any entries since it started, so there is nothing to compare; "+
			"wait until it is ready, or choose another replica with --addr\n")
	a.set("GET /cluster/status", ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[]}`))
	lookupctl(t, a, "verify").want(t, 1, "NAME  INDEX  FINGERPRINT  VERDICT\n",
		"lookupctl: there are no members to compare; check that the replica is in a cluster with 'lookupctl status'\n")
}

// Behind a load balancer, all replicas advertise the same HTTP address. Using it would compare a
// replica with whichever one the balancer picks, possibly itself.
func TestVerifyBypassesASharedAddress(t *testing.T) {
	r2 := serve(t, routes{"GET /cluster/fingerprint": printed("x")})
	host, port, _ := net.SplitHostPort(r2.host())
	shared := net.JoinHostPort("127.0.0.2", port)
	status := fmt.Sprintf(`{"name":"r1","id":"1","registry":{"index":7},"members":[
		{"name":"r1","id":"1","role":"leader","alive":true,"addresses":{"http":%[1]q}},
		{"name":"r2","id":"2","role":"voter","alive":true,"addresses":{"http":%[1]q,"cluster":%[2]q}}]}`,
		shared, net.JoinHostPort(host, "4162"))
	r1 := serve(t, routes{
		"GET /cluster/fingerprint": printed("f"),
		"GET /cluster/status":      ok(status),
	})
	lookupctl(t, r1, "verify").want(t, 1,
		"NAME  INDEX  FINGERPRINT  VERDICT\nr1    7      f            same\nr2    7      x            differs\n",
		"lookupctl: the registry differs at index 7 on r2"+startAnew)
}

// If no replica returns a fingerprint, the empty fingerprints must not count as equal.
func TestVerifyWithoutAnyFingerprint(t *testing.T) {
	behind := reply(503, `{"message":"INDEX_NOT_REACHED"}`)
	a, _, _ := threeReplicas(t, behind, behind, behind, true)
	r := lookupctl(t, a, "-o", "json", "verify")
	if r.code != exitFailed || !strings.Contains(r.stdout.String(), `"agree":false`) {
		t.Errorf("exit code %d, %s", r.code, r.stdout.String())
	}
}

// With Docker Compose, the replicas advertise names that only resolve inside their own network.
func TestVerifyWithUnresolvableNames(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /cluster/fingerprint": printed("f"),
			"GET /cluster/status": ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[
				{"name":"r1","id":"1","role":"leader","alive":true,"addresses":{"http":"r1:4161"}},
				{"name":"r2","id":"2","role":"voter","alive":true,"addresses":{"http":"r2:4161"}},
				{"name":"r3","id":"3","role":"voter","alive":true,"addresses":{"http":"r3:4161"}}]}`),
		})
		r := lookupctl(t, a, "verify")
		const want = "lookupctl: could not compare all replicas at index 7: this machine cannot reach r2, r3,"
		if r.code != exitFailed || !strings.HasPrefix(r.stderr.String(), want) ||
			!strings.Contains(r.stdout.String(), "no such host") {
			t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
		}
	})
}
