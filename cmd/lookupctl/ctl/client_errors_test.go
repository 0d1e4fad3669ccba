package ctl

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

// asks maps a command line for each online command to the main request that it sends.
func asks() map[string]string {
	return map[string]string{
		"status":                          "GET /cluster/status",
		"members":                         "GET /cluster/status",
		"verify":                          "GET /cluster/status",
		"join h":                          "GET /cluster/status",
		"leave":                           "GET /cluster/status",
		"remove r3":                       "POST /cluster/remove",
		"transfer":                        "POST /cluster/transfer",
		"topics":                          "GET /topics",
		"channels t":                      "GET /channels",
		"lookup t":                        "GET /lookup",
		"nodes":                           "GET /nodes",
		"topic create t":                  "POST /topic/create",
		"topic delete t --skip-nsqds":     "POST /topic/delete",
		"topic tombstone t n:1":           "POST /topic/tombstone",
		"channel create t c":              "POST /channel/create",
		"channel delete t c --skip-nsqds": "POST /channel/delete",
		"snapshot save FILE":              "GET /cluster/snapshot",
		"snapshot restore WHOLE":          "POST /cluster/restore/topics",
		"watch":                           "GET /watch",
	}
}

// each runs every command that is not in skip against a server that handles the command's request
// with h. It expects the error line that want returns for that request's method and path.
func each(t *testing.T, h http.HandlerFunc, skip string, want func(action, path string) string) {
	t.Helper()
	whole := snapshotFile(t)
	for args, call := range asks() {
		if strings.Contains(skip, strings.Fields(args)[0]) {
			continue
		}
		t.Run(args, func(t *testing.T) {
			a := serve(t, routes{call: h})
			r := &run{names: []string{a.host(), "a"}, settings: func(p *settings) { p.limit = 1000 }}
			line := strings.NewReplacer("FILE", t.TempDir()+"/f", "WHOLE", whole).Replace(args)
			method, path, _ := strings.Cut(call, " ")
			r.do(t, append([]string{"--timeout", "5s", "--addr", a.URL}, strings.Fields(line)...)...)
			r.want(t, 1, "", "lookupctl: "+prefix(args)+want(method, path)+"\n")
		})
	}
}

func prefix(args string) string {
	switch {
	case strings.HasPrefix(args, "snapshot save"):
		return "save snapshot: "
	case strings.HasPrefix(args, "snapshot restore"):
		return "restore snapshot: "
	}
	return ""
}

func TestErrorResponses(t *testing.T) {
	for body, want := range map[string]string{
		`{"message":"NO_LEADER"}`: "http://a returned NO_LEADER: the cluster has " +
			"no leader; check the replicas with 'lookupctl members'",
		`{"message":"CLOSED"}`: "http://a returned CLOSED: the replica is " +
			"shutting down; choose another replica with --addr",
		`{"message":"SOME","reason":"because\nof \u001b[31mthat"}`: "http://a returned SOME: because of ?[31mthat",
		`<html>`: "http://a returned 503 Service Unavailable: check that this is a raftlookupd HTTP address, and " +
			"see the server's log",
		`[]`: "http://a returned 503 Service Unavailable: check that this is a raftlookupd HTTP address, and " +
			"see the server's log",
	} {
		each(t, reply(503, body), "", func(_, path string) string { return forChange(want, path) })
	}
	moved := func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://b/", http.StatusMovedPermanently)
	}
	each(t, moved, "", func(string, string) string {
		return "http://a returned 301 Moved Permanently: redirects are not followed; pass the replica's own address " +
			"with --addr"
	})
	each(t, reply(404, `{"message":"NOT_FOUND"}`), "", func(_, path string) string {
		return "http://a returned NOT_FOUND: the server does not support " + path +
			"; it may be nsqlookupd"
	})
}

func TestMalformedResponses(t *testing.T) {
	for body, shown := range map[string]string{
		"":                       "an empty body",
		"OK":                     `"OK"`,
		"<html>\n<body>":         `"<html>\n<body>"`,
		strings.Repeat("x", 100): `"` + strings.Repeat("x", 40) + `"…`,
		`{"topics":7,"channels":7,"producers":7,"id":7,"fingerprint":7,"message":7}`: `"{\"topics\":7,` +
			`\"channels\":7,\"producers\":7,\""…`,
	} {
		each(t, ok(body), "topic channel snapshot watch", func(_, path string) string {
			return fmt.Sprintf("http://a returned %s for %s; check that this is a raftlookupd HTTP address",
				shown, path)
		})
	}
	for _, args := range []string{"topics", "channels t", "lookup t", "nodes", "status", "transfer"} {
		call := asks()[args]
		a := serve(t, routes{call: ok(`{"else":null}`)})
		_, path, _ := strings.Cut(call, " ")
		lookupctl(t, a, strings.Fields(args)...).want(t, 1, "",
			"lookupctl: http://a returned \"{\\\"else\\\":null}\" for "+path+
				"; check that this is a raftlookupd HTTP address\n")
	}
}

func TestOversizedResponses(t *testing.T) {
	endless := func(w http.ResponseWriter, _ *http.Request) {
		for {
			if _, err := io.WriteString(w, strings.Repeat(" ", 1<<10)); err != nil {
				return
			}
		}
	}
	each(t, endless, "snapshot watch", func(_, path string) string {
		return "http://a returned more than 1000 bytes for " + path + "; check that this is a raftlookupd HTTP address"
	})
	// lookupctl reads only the start of an error response.
	each(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(500)
		endless(w, r)
	}, "", func(string, string) string {
		return "http://a returned 500 Internal Server Error: check that this is a raftlookupd HTTP address, and see " +
			"the server's log"
	})
}

const (
	nobody = "; check that raftlookupd is running there, or choose another address with --addr"
	doubt  = "; the change may still be applied; check with 'lookupctl status' before retrying"
)

// onceOnly reports whether the request is not idempotent, and so must never be resent.
func onceOnly(method, path string) bool {
	return method == "POST" && strings.HasPrefix(path, "/cluster/")
}

func TestNoResponse(t *testing.T) {
	each(t, hangUp, "", func(method, path string) string {
		if onceOnly(method, path) {
			return "no response: http://a: connection closed before the response was complete" + doubt
		}
		if look := client.CommandToCheck[path]; look != "" && method == "POST" {
			return "no response: http://a: connection closed before the response was complete; the change may still " +
				"be applied; check with 'lookupctl " + look + "' before retrying"
		}
		return "no response: http://a: connection closed before the response was complete" + nobody
	})
	cut := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Length", "100")
		_, _ = io.WriteString(w, "{")
	}
	each(t, cut, "topic channel", func(method, path string) string {
		if onceOnly(method, path) {
			return "no response: http://a: connection closed before the response was complete" + doubt
		}
		return "no response: http://a: connection closed before the response was complete" + nobody
	})
}

// NO_LEADER and NOT_READY errors include the cause, taken from the replica's status.
func TestUnavailableErrorsIncludeTheCause(t *testing.T) {
	const members = `,"members":[{"name":"r1","id":"1","role":"voter","alive":true},{"name":"r2","id":"2",` +
		`"role":"voter"},{"name":"r3","id":"3","role":"voter"}]`
	for name, c := range map[string]struct {
		message, status, want string
	}{
		"majority lost": {"NO_LEADER", `"role":"voter"` + members,
			"r2 and r3 are not responding; 'lookupctl doctor' shows the impact and the fix\n"},
		"a member that waits for something else": {"NO_LEADER", `"role":"voter","waiting_for":"others"` + members,
			"r2 and r3 are not responding; 'lookupctl doctor' shows the impact and the fix\n"},
		"left": {"NOT_READY", `"role":"none","waiting_for":"it has left its cluster"`,
			"r1 is not in a cluster: it has left its cluster\n"},
	} {
		t.Run(name, func(t *testing.T) {
			a := serve(t, routes{"GET /cluster/status": diagnosed(`{"name":"r1","id":"1",` + c.status + `}`),
				"GET /topics": reply(503, `{"message":"`+c.message+`"}`)})
			lookupctl(t, a, "topics").want(t, 1, "", "lookupctl: http://a returned "+c.message+": "+c.want)
			// The cause must survive when the error is wrapped because another replica is down.
			r := lookupctl(t, a, "--addr", a.URL, "--addr", dead(t), "topics")
			if !strings.Contains(r.stderr.String(), strings.TrimSpace(c.want)+" (no response: http://") {
				t.Errorf("the cause is missing when a second replica is down: %s", r.stderr.String())
			}
		})
	}
}

// A replica that is not in a cluster may have queued the write until it joins one.
func TestQueuedWriteIsReportedAsInDoubt(t *testing.T) {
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

// unauthorized is a replica's response to a client without a token. Its reason is written for HTTP clients.
var unauthorized = reply(http.StatusUnauthorized, `{"message":"UNAUTHORIZED","reason":"send a header"}`)

func TestUnauthorizedSuggestsTheTokenFile(t *testing.T) {
	const advice = "authenticate with --token-file, or with --cert and --key"
	each(t, unauthorized, "", func(string, string) string {
		return "http://a returned UNAUTHORIZED: send a header; with lookupctl, " + advice
	})
	lookupctl(t, serve(t, routes{"GET /topics": reply(http.StatusUnauthorized, "<html>")}), "topics").want(t, 1, "",
		"lookupctl: http://a returned 401 Unauthorized: "+advice+"\n")

	// verify and doctor also ask other replicas than the one that gave them the status.
	a, b, _ := threeReplicas(t, printed("f"), unauthorized, printed("f"), true)
	if got := lookupctl(t, a, "verify").stderr.String(); !strings.Contains(got, advice) ||
		strings.Contains(got, "try again") {
		t.Errorf("verify: %s", got)
	}
	a.set("GET /cluster/status", ok(`{"name":"r1","id":"1","role":"leader","summary":{"title":"fine"}}`))
	b.set("GET /cluster/status", unauthorized)
	if got := (&run{}).do(t, "--addr", a.URL+","+b.URL, "doctor").stdout.String(); !strings.Contains(got, advice) {
		t.Errorf("doctor: %s", got)
	}
}

// Replicas have no other mark for a change that they applied to their own view only.
func TestTheReasonOfALocalChangeIsFixed(t *testing.T) {
	const reason = "the change was not committed, and applies only to this replica until it commits again; " +
		"repeat the request then"
	a := serve(t, routes{"POST /topic/create": reply(503, `{"message":"NOT_COMMITTED","reason":"`+reason+`"}`)})
	lookupctl(t, a, "topic", "create", "t").want(t, 1, "", "lookupctl: http://a returned NOT_COMMITTED: "+reason+"\n")
}
