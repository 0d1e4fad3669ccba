package ctl

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// forChange extends the NO_LEADER error text with the advice that lookupctl adds for a write to
// path.
func forChange(text, path string) string {
	look := map[string]string{"/topic/create": "topics", "/topic/delete": "topics", "/topic/tombstone": "nodes",
		"/channel/create": "channels TOPIC", "/channel/delete": "channels TOPIC"}[path]
	if !strings.HasSuffix(text, "'lookupctl members'") || look == "" {
		return text
	}
	return text + "; the change may still be applied; check with 'lookupctl " + look + "' before retrying"
}

func TestNotCommitted(t *testing.T) {
	for args, look := range map[string]string{
		"topic create t":     "the change may still be applied; check with 'lookupctl topics'",
		"channel create t c": "the change may still be applied; check with 'lookupctl channels TOPIC'",
		"remove r3":          "the change may still be applied; check with 'lookupctl status'"} {
		a := serve(t, routes{asks()[args]: reply(503, `{"message":"NOT_COMMITTED"}`)})
		lookupctl(t, a, strings.Fields(args)...).want(t, 1, "",
			"lookupctl: http://a returned NOT_COMMITTED: the change was not committed in time; "+
				look+" before retrying\n")
	}
}

func TestMissingTargets(t *testing.T) {
	a := serve(t, routes{
		"GET /topics": ok(`{"topics":["t","u"]}`),
		"GET /channels?consistency=linearizable&topic=t": ok(`{"channels":["x"]}`),
		"GET /channels":         ok(`{"channels":[]}`),
		"GET /nodes":            ok(nodesJSON),
		"POST /topic/tombstone": ok(""),
	})
	for args, want := range map[string]string{
		"topic delete nope":          "topic nope does not exist; topics: t, u",
		"channel delete t nope":      "topic t has no channel nope; its channels: x",
		"channel delete u x":         "topic u has no channels",
		"channel delete nope x":      "topic nope does not exist; topics: t, u",
		"topic tombstone t1 n1:4151": "nsqd n1:4151 does not have topic t1; nsqds that have it: n2:4150",
		"topic tombstone t1 n2:9":    "nsqd n2:9 does not have topic t1; nsqds that have it: n2:4150",
		"topic tombstone nope n2":    "topic nope does not exist; topics: t, u",
		"topic tombstone u n2":       "no nsqd has topic u",
	} {
		code := 1
		// The topic commands only warn, so that cleanup scripts stay idempotent.
		if strings.HasPrefix(args, "topic") {
			code, want = 0, "warning: "+want
		}
		lookupctl(t, a, strings.Fields(args)...).want(t, code, "", "lookupctl: "+want+"\n")
	}
	lookupctl(t, a, "-o", "json", "topic", "tombstone", "u", "n2").want(t, 0,
		`{"done":"tombstoned","topic":"u","channel":"","node":"n2"}`+"\n",
		"lookupctl: warning: no nsqd has topic u\n")
	if calls := a.asked("POST"); len(calls) > 0 {
		t.Errorf("asked for %q", calls)
	}
	lookupctl(t, a, "topic", "tombstone", "t1", "n2:4150").want(t, 0, "tombstoned n2:4150 for topic t1\n", "")
}

// Without /cluster/missing-channels, and for an ephemeral channel, only /debug shows who has a channel.
func TestDeleteReadsDebug(t *testing.T) {
	const row = `[{"broadcast_address":"::1","tcp_port":4150,"http_port":4151}]`
	a := serve(t, routes{
		"GET /channels":        ok(`{"channels":["held","free","held#ephemeral"]}`),
		"GET /nodes":           ok(nodesJSON),
		"GET /debug":           ok(`{"channel:t1:held":` + row + `,"channel:t1:held#ephemeral":` + row + `}`),
		"POST /channel/delete": ok(""),
	})
	lookupctl(t, a, "channel", "delete", "t1", "free").want(t, 0, "deleted channel free of topic t1\n", "")
	for _, channel := range []string{"held", "held#ephemeral"} {
		lookupctl(t, a, "channel", "delete", "t1", channel).want(t, 1, "", "lookupctl: channel "+channel+
			" of topic t1 exists on ::1:4150, so nothing was changed; pass --from-nsqds to delete it there too, "+
			"with its messages, or --skip-nsqds to change only the registry\n")
		a.set("GET /cluster/nsqds", ok(`{"nsqds":[]}`))
		a.set(missingRoute, ok(`{"nsqds":[{"broadcast_address":"n2","tcp_port":4150,"http_port":4151,`+
			`"topics":[{"topic":"t1","missing":["held"]}]}]}`))
	}
}

func TestChanges(t *testing.T) {
	a := serve(t, routes{
		"POST /topic/create":                        ok(""),
		"POST /topic/create?topic=no%21":            reply(400, `{"message":"INVALID_ARG_TOPIC"}`),
		"POST /topic/tombstone":                     ok(""),
		"POST /channel/create":                      ok(""),
		"POST /channel/delete?channel=none&topic=t": reply(404, `{"message":"CHANNEL_NOT_FOUND"}`),
	})
	for _, c := range []struct {
		args           []string
		call           string
		code           int
		stdout, stderr string
	}{
		{[]string{"topic", "create", "t"}, "/topic/create?topic=t", 0, "created topic t\n", ""},
		{[]string{"-o", "json", "topic", "create", "t"}, "/topic/create?topic=t", 0,
			`{"done":"created","topic":"t","channel":"","node":""}` + "\n", ""},
		{[]string{"topic", "create", "t#ephemeral"}, "/topic/create?topic=t%23ephemeral", 0,
			"created topic t#ephemeral\n", ""},
		{[]string{"topic", "create", "no!"}, "/topic/create?topic=no%21", 1, "",
			"lookupctl: http://a returned INVALID_ARG_TOPIC: names must be 1 to 64 characters from . _ - a-z A-Z " +
				"0-9, and may end in #ephemeral\n"},
		{[]string{"topic", "tombstone", "t", "n:4151"}, "/topic/tombstone?node=n%3A4151&topic=t",
			0, "tombstoned n:4151 for topic t\n", ""},
		{[]string{"channel", "create", "--skip-nsqds", "t", "c"}, "/channel/create?channel=c&topic=t", 0,
			"created channel c of topic t\n", ""},
		{[]string{"channel", "delete", "t", "none", "--skip-nsqds"}, "/channel/delete?channel=none&topic=t", 1, "",
			"lookupctl: http://a returned CHANNEL_NOT_FOUND: list the topic's channels with 'lookupctl channels " +
				"TOPIC'\n"},
	} {
		lookupctl(t, a, c.args...).want(t, c.code, c.stdout, c.stderr)
		if calls := a.asked("POST"); calls[len(calls)-1] != c.call {
			t.Errorf("%q posted %s, want %s", c.args, calls[len(calls)-1], c.call)
		}
	}
}

// A script may have inherited a terminal, at which nobody would answer a question.
func TestDeleteDoesNotAskOnATerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip(err)
	}
	defer terminal.Close()
	a := serve(t, routes{
		"GET /topics":        ok(`{"topics":["t1"]}`),
		"GET /nodes":         ok(nodesJSON),
		"POST /topic/delete": ok(""),
	})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	code := Run(ctx, []string{"--addr", a.URL, "topic", "delete", "t1", "--skip-nsqds"}, nil,
		terminal, terminal, terminal)
	cancel()
	if code != 0 || len(a.asked("POST")) != 1 {
		t.Errorf("exit code %d after %q", code, a.asked("POST"))
	}
}

func TestOutcomesOfWrites(t *testing.T) {
	const (
		bulk     = "POST /topics/apply"
		undelete = "POST /topic/undelete"
		channels = `{"message":"DONE","channels":[{"topic":"t","channel":"a"}]`
		missing  = `,"missing":[{"topic":"t","channel":"a","nodes":["n1:4151"]}]`
	)
	fail := reply(http.StatusInternalServerError, `{"message":"BROKEN"}`)
	gap := ok(`{"nsqds":[{"broadcast_address":"n1","topics":[` + lacksAll + `]}]}`)
	lacksB := ok(`{"nsqds":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151,` +
		`"topics":[{"topic":"t","missing":["b"]}]}]}`)
	newTopic, restore := writeFile(t, `topics.u = []`), "snapshot restore --prune "+snapshotFile(t)
	for _, c := range []struct {
		args   string
		faults routes
		code   int
		says   string
	}{
		{"apply -f " + t.TempDir() + "/none", nil, 1, "open "},
		{"apply -f -", routes{"GET /topics": fail}, 1, "read the registry"},
		{"apply -f -", routes{missingRoute: inOrder(gap, fail)}, 1, "could not be listed"},
		{"apply -f " + writeFile(t, `topics.u = ["a"]`), routes{missingRoute: fail}, 0, "could not be listed"},
		{"apply --prune -f -", routes{"GET /nodes": fail}, 1, "BROKEN"},
		{"apply -f " + newTopic, routes{missingRoute: fail}, 0, "1 created, 0 deleted\n(end)"},
		{"apply -f " + newTopic, routes{bulk: reply(http.StatusMethodNotAllowed, "")}, 1, "creating topics: "},
		{"apply --prune -f -", routes{bulk: nil, "POST /channel/delete": fail, missingRoute: lacksB},
			1, "deleting channels: "},
		{"channel create t a", routes{missingRoute: nil, "GET /nodes": fail}, 1, "could not be listed"},
		{restore, routes{missingRoute: fail}, 0, "could not check whether the nsqds have the channels"},
		{restore + " --skip-nsqds", routes{missingRoute: fail}, 0, "held by live nsqds\n(end)"},
		{"drain old", routes{"GET /cluster/history": ok(`{"records":[{"producer":"old:4150"}]}`)}, 1, "BROKEN"},
		{"drain --offline", routes{"GET /cluster/status": offlineStatus(`,"offline":[{"producer":"old:4150"}]`)},
			1, "BROKEN"},
		{"topic undelete t --index 1", routes{undelete + "?index=1&topic=t": fail}, 1, "BROKEN"},
		{"topic undelete t", routes{undelete: ok(channels + `}`), missingRoute: fail}, 0, lostMessages},
		{"topic undelete t", routes{undelete: ok(channels + missing + `,"nsqds":["n1:4150"]}`)},
			0, "listed on n1:4150\nchannel a of topic t is missing on n1:4151\n" + lostMessages},
		{"topic undelete t", routes{undelete: ok(`{"message":"DONE"}`)}, 0, "no connected nsqd has it\n(end)"},
	} {
		inBubble(t, func(t *testing.T) {
			a := replicaOf(t, "n1:4151", "")
			a.set("POST /producer/drain", fail)
			for route, handler := range c.faults {
				a.set(route, handler)
			}
			r := &run{stdin: strings.NewReader(`topics.t = ["a"]`)}
			r.do(t, strings.Fields("--addr "+a.URL+" "+c.args)...)
			if out := r.stdout.String() + r.stderr.String(); r.code != c.code ||
				!strings.Contains(out+"(end)", c.says) {
				t.Errorf("%s: exit code %d, want %d and %q\n%s", c.args, r.code, c.code, c.says, out)
			}
		})
	}
}
