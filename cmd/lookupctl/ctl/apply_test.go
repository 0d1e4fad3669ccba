package ctl

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// declaring serves a registry with the topics "same", "changed" and "old". One nsqd has the topic
// "changed" and its channel "used".
func declaring(t *testing.T) *fake {
	t.Helper()
	return serve(t, routes{
		"GET /topics": ok(`{"topics":["same","changed","old","temp#ephemeral"]}`),
		"GET /channels?consistency=linearizable&topic=same":    ok(`{"channels":["a"]}`),
		"GET /channels?consistency=linearizable&topic=changed": ok(`{"channels":["used","old","tail#ephemeral"]}`),
		"GET /nodes":    ok(`{"producers":[]}`),
		"GET /channels": ok(`{"channels":[]}`),
		"GET /debug": ok(
			`{"client::":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151}],` +
				`"topic:changed:":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151}],` +
				`"channel:changed:used":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151},` +
				`{"broadcast_address":"n1","tcp_port":4150,"http_port":4151}]}`),
		"POST /topic/create": ok(""),
		"POST /topic/delete": reply(http.StatusNotFound,
			`{"message":"TOPIC_NOT_FOUND"}`), // as if someone else had just deleted it
		"POST /channel/create": ok(""),
		"POST /channel/delete": ok(""),
	})
}

const declaredTopics = "[topics]\nchanged = []\nnew = [\"c\"]\nsame = [\"a\"]\n"

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "topics.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestApply(t *testing.T) {
	a, file := declaring(t), writeFile(t, declaredTopics)
	const undeclared = `  channel old of topic changed is not in the file
  channel used of topic changed is not in the file
+ topic new
+ channel c of topic new
  topic old is not in the file
`
	const pruned = `- channel old of topic changed
! channel used of topic changed is not in the file, but exists on n1:4150
+ topic new
+ channel c of topic new
- topic old
`
	lookupctl(t, a, "apply", "-f", file, "--dry-run").want(t, 3, undeclared,
		"lookupctl: the registry differs: 2 to create, 0 to delete, 0 still on nsqds; nothing was changed\n")
	lookupctl(t, a, "apply", "-f", file, "--dry-run", "--prune").want(t, 3, pruned,
		"lookupctl: the registry differs: 2 to create, 2 to delete, 1 still on nsqds; nothing was changed\n")
	if r := lookupctl(t, a, "apply", "-f", file, "--dry-run", "--prune", "--skip-nsqds"); r.stdout.String() != pruned {
		t.Errorf("wrong plan with --skip-nsqds:\n%s", r.stdout.String())
	}
	if calls := a.asked("POST"); len(calls) != 0 {
		t.Errorf("a dry run posted %q", calls)
	}
	lookupctl(t, a, "apply", "-f", file).want(t, 0, undeclared+"2 created, 0 deleted\n", "")
	// The server does not support /topics/apply, so lookupctl falls back to single requests.
	created := []string{"/topics/apply", "/topic/create?topic=new", "/channel/create?channel=c&topic=new"}
	if calls := a.asked("POST"); !slices.Equal(calls, created) {
		t.Errorf("posted %q", calls)
	}
	lookupctl(t, a, "apply", "-f", file, "--prune").want(t, 1, pruned+"2 created, 2 deleted\n",
		"lookupctl: 1 not deleted, because nsqds would register them again; to delete them and their "+
			"messages, run 'lookupctl topic delete' or 'channel delete' with --from-nsqds\n")
	if calls := a.asked("POST")[len(created):]; !slices.Equal(calls,
		append(created, "/channel/delete?channel=old&topic=changed", "/topic/delete?topic=old")) {
		t.Errorf("posted %q", calls)
	}
}

// If the replica supports bulk requests, apply needs one request to read the topics and one to
// write them.
func TestApplyInOneRequest(t *testing.T) {
	a, file := declaring(t), writeFile(t, declaredTopics)
	a.set("GET /topics?channels=true&consistency=linearizable",
		ok(`{"topics":["same","changed","old"],"channels":{"same":["a"],"changed":["used","old"],"old":[]}}`))
	a.set(missingRoute, ok(`{"nsqds":[]}`))
	var body string
	a.set("POST /topics/apply", func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		body = string(b)
		ok(`{"message":"APPLIED","changes":4}`)(w, r)
	})
	r := lookupctl(t, a, "apply", "-f", file, "--prune")
	want := `{"action":"delete","topic":"changed","channel":"old","nsqds":null}
{"action":"delete","topic":"old","channel":"","nsqds":null}
{"action":"create","topic":"new","channel":"","nsqds":null}
{"action":"create","topic":"new","channel":"c","nsqds":null}
`
	if !strings.HasSuffix(r.stdout.String(), "2 created, 2 deleted\n") || body != want {
		t.Errorf("%s%sposted\n%s", r.stdout.String(), r.stderr.String(), body)
	}
	lookupctl(t, a, "export").want(t, 0, "[topics]\nchanged = [\"old\", \"used\"]\nold = []\nsame = [\"a\"]\n", "")
	// Three GETs ask what the nsqds have, two what they lack, one which channels are declared, one whether the
	// replica can commit, one which nsqds are offline, and one whether export may read all topics.
	if gets, posts := a.asked("GET"), a.asked("POST"); len(gets) != 11 || len(posts) != 1 {
		t.Errorf("asked %q, posted %q", gets, posts)
	}
}

// apply creates a declared channel on each nsqd that has the topic, because an nsqd fetches
// channels only when it creates a topic.
func TestApplyCreatesChannelsAtNsqds(t *testing.T) {
	nsqd := nsqdWith(t, `{"topic_name":"same","channels":[{"channel_name":"other"}]}`)
	gone := strings.TrimPrefix(dead(t), "http://")
	row := func(address string) string {
		host, port, _ := strings.Cut(address, ":")
		return `{"broadcast_address":"` + host + `","tcp_port":4150,"http_port":` + port + `}`
	}
	a := declaring(t)
	a.set("GET /debug", ok(`{"topic:same:":[`+row(nsqd.host())+`,`+row(gone)+`],"channel:same:a":[`+row(gone)+`]}`))
	file := writeFile(t, "[topics]\nsame = [\"a\"]\nchanged = [\"old\", \"used\"]\nold = []\n")
	r := &run{names: []string{nsqd.host(), "n1"}}
	r.do(t, "--addr", a.URL, "apply", "-f", file).want(t, 0,
		"+ channel a of topic same, also on 127.0.0.1:4150\n1 created, 0 deleted\n",
		"topic same on 127.0.0.1:4150: created a; it receives messages from now on\n")
	if calls := nsqd.asked("POST"); !slices.Equal(calls, []string{"/channel/create?channel=a&topic=same"}) {
		t.Errorf("the nsqd got %q", calls)
	}
	lookupctl(t, a, "apply", "--skip-nsqds", "-f", file).want(t, 0, "0 created, 0 deleted\n", "")
	a.set("GET /debug", ok(`{"topic:same:":[`+row(gone)+`]}`))
	if r := lookupctl(t, a, "apply", "-f", file); r.code != 1 ||
		!strings.Contains(r.stderr.String(),
			"connection refused; a missing channel will not receive that nsqd's messages") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}

func TestApplyWithNothingToCreate(t *testing.T) {
	a := declaring(t)
	a.set("GET /debug", ok(`{}`))
	exported := lookupctl(t, a, "export").stdout.String()
	r := &run{stdin: strings.NewReader(exported)}
	r.do(t, "--addr", a.URL, "apply", "--dry-run", "--prune", "-f", "-").want(t, 0, "", "")
	r = &run{stdin: strings.NewReader(exported)}
	r.do(t, "--addr", a.URL, "-o", "json", "apply", "-f", "-").want(t, 0, `{"dry_run":false,"changes":[]}`+"\n", "")
	a.set("GET /debug", ok(`{"topic:changed:":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151}]}`))
	r = &run{stdin: strings.NewReader("[topics]\nold = []\nsame = [\"a\", \"b\"]")}
	r.do(t, "--addr", a.URL, "-o", "json", "apply", "--prune", "-f", "-").want(t, 1, `{"dry_run":false,"changes":[`+
		`{"action":"held","topic":"changed","channel":"","nsqds":["n1:4151"]},{"action":"create","topic":"same",`+
		`"channel":"b","nsqds":[]}]}`+"\n",
		"lookupctl: 1 not deleted, because nsqds would register them again; to delete them and their "+
			"messages, run 'lookupctl topic delete' or 'channel delete' with --from-nsqds\n")
}

func TestApplyRejectsTablesThatDifferInCase(t *testing.T) {
	a := declaring(t)
	for text, rejected := range map[string]bool{
		"[topics]\nsame = ['a']\n[Topics]\nsame = []": true,
		"[topics]\nsame = ['a']\nSame = []":           false,
	} {
		r := lookupctl(t, a, "apply", "--skip-nsqds", "-f", writeFile(t, text))
		got := r.stderr.String()
		if (r.code != 0) != rejected || strings.Contains(got, "differ only in case") != rejected {
			t.Errorf("%q: exit code %d, %s", text, r.code, got)
		}
	}
}

func TestApplyErrors(t *testing.T) {
	a, file := declaring(t), writeFile(t, declaredTopics)
	for text, want := range map[string]string{
		"":                      "missing [topics] table; nothing was changed",
		"[topics]\na.b = []":    `quote names that contain dots, such as "a.x"; nothing was changed`,
		"[topics]\nt = [\"!\"]": "names must be 1 to 64",
	} {
		if r := lookupctl(t, a, "apply", "--prune", "-f", writeFile(t, text)); r.code != 1 ||
			!strings.Contains(r.stderr.String(), want) {
			t.Errorf("%q: exit code %d, %s", text, r.code, r.stderr.String())
		}
	}
	a.set("GET /debug", reply(http.StatusForbidden, `{"message":"FORBIDDEN","reason":"it needs the permission debug"}`))
	lookupctl(t, a, "apply", "-f", file, "--prune").want(t, 1, "",
		"lookupctl: list the nsqds' topics and channels: http://a returned FORBIDDEN: it needs the permission "+
			"debug; nothing was changed\n")
	if calls := a.asked("POST"); len(calls) != 0 {
		t.Errorf("posted %q", calls)
	}
	a.set("POST /channel/create", reply(http.StatusForbidden, `{"message":"FORBIDDEN","reason":"no"}`))
	if r := lookupctl(t, a, "apply", "--skip-nsqds", "-f", file); r.code != 1 ||
		!strings.HasSuffix(r.stderr.String(), "FORBIDDEN: no\n") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}

// If --prune cannot find out what the nsqds have, it must not conclude that they have nothing.
func TestPruneDeletesNothingHeldAfterAFailedRead(t *testing.T) {
	for _, route := range []string{"GET /nodes", "GET /cluster/nsqds", "GET /debug", missingRoute} {
		for _, code := range []int{http.StatusForbidden, http.StatusNotFound, http.StatusInternalServerError} {
			a := declaring(t)
			a.set(missingRoute, ok(`{"nsqds":[]}`))
			a.set(route, reply(code, `{"message":"FAILED"}`))
			for _, skip := range []string{"--skip-nsqds=false", "--skip-nsqds"} {
				lookupctl(t, a, "apply", "--prune", skip, "-f", writeFile(t, declaredTopics))
			}
			if slices.Contains(a.asked("POST"), "/channel/delete?channel=used&topic=changed") {
				t.Errorf("%d for %s: a channel of an nsqd was deleted", code, route)
			}
		}
	}
	for _, route := range []string{"GET /nodes", "GET /cluster/nsqds", missingRoute} {
		a := replicaOf(t, nsqdWith(t, backlogged).host(), lacksAll)
		a.set(route, reply(http.StatusInternalServerError, `{"message":"FAILED"}`))
		r := lookupctl(t, a, "apply", "--prune", "--skip-nsqds", "-f", writeFile(t, "[topics]\nt = []"))
		if posted := a.asked("POST"); len(posted) > 0 || !strings.Contains(r.stderr.String(), "nothing was changed") {
			t.Errorf("%s fails: posted %q: %s", route, posted, &r.stderr)
		}
	}
}
