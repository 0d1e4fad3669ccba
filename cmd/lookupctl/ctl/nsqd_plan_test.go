package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// listAs makes a replica list the nsqd with topic t, a hostname and a connection.
func listAs(a, nsqd *fake, hostname string) {
	host, port, _ := strings.Cut(nsqd.host(), ":")
	a.set("GET /nodes", ok(fmt.Sprintf(`{"producers":[{"broadcast_address":%q,"tcp_port":4150,"http_port":%s,`+
		`"hostname":%q,"remote_address":"10.0.0.9:1","topics":["t"]}]}`, host, port, hostname)))
}

// untranslatedDebug lists the nsqd of listAs, named n, under the address that it has announced.
func untranslatedDebug() http.HandlerFunc {
	const row = `[{"broadcast_address":"inside","tcp_port":4150,"http_port":4151,"hostname":"n","id":"10.0.0.9:1"}]`
	return ok(`{"client::":` + row + `,"topic:t:":` + row + "}")
}

// A networks file translates every listing but /debug.
func TestChannelCommandsBehindANetworksFile(t *testing.T) {
	for _, command := range channelCommands(t) {
		for _, isOld := range []bool{false, true} {
			nsqd := nsqdWith(t, backlogged)
			a, args := replicaOf(t, nsqd.host(), lacksAll), strings.Fields(command)
			if isOld {
				a = oldReplicaOf(t, nsqd.host())
			}
			listAs(a, nsqd, "n")
			a.set("GET /debug", untranslatedDebug())
			if r := lookupctl(t, a, args...); r.code != 0 || steps(nsqd) != "pause a b unpause" {
				t.Errorf("%s, old %t: exit code %d after %q\n%s", command, isOld, r.code, steps(nsqd), &r.stderr)
			}
			nsqd.set("POST /topic/pause", reply(http.StatusForbidden, ""))
			if r := lookupctl(t, a, args...); r.code != 1 {
				t.Errorf("%s, old %t: exit code %d after a failure\n%s", command, isOld, r.code, &r.stderr)
			}
		}
	}
}

func TestChannelsAreNotCreatedOnAStranger(t *testing.T) {
	for _, command := range channelCommands(t) {
		nsqd := nsqdWith(t, backlogged)
		nsqd.set("GET /info", ok(`{"hostname":"staging"}`))
		a := replicaOf(t, nsqd.host(), lacksAll)
		listAs(a, nsqd, "production")
		r := lookupctl(t, a, strings.Fields(command)...)
		if r.code != 1 || len(nsqd.asked("POST")) > 0 || strings.Count(fmt.Sprint(nsqd.calls), "/info") != 1 ||
			!strings.Contains(r.stderr.String(), "its hostname is staging") {
			t.Errorf("%s: exit code %d, and the nsqd got %q\n%s", command, r.code, nsqd.calls, &r.stderr)
		}
	}
}

func TestEveryCommandSharesABacklog(t *testing.T) {
	const onlyA = `{"message":"DONE","channels":[{"topic":"t","channel":"a"}]}`
	file := writeFile(t, `topics.t = ["a"]`)
	for command, want := range map[string]string{
		"apply -f " + file: "pause a b unpause",
		"topic undelete t": "pause a b unpause",
		"snapshot restore --topic t " + snapshotFile(t): "pause a b unpause",
		"apply --prune -f " + file:                      "a",
	} {
		for _, isOld := range []bool{false, true} {
			nsqd := nsqdWith(t, backlogged)
			a := replicaOf(t, nsqd.host(), lacksAll)
			if isOld {
				a = oldReplicaOf(t, nsqd.host())
			}
			a.set("POST /topic/undelete", ok(onlyA))
			a.set("POST /cluster/restore/topics", ok(onlyA))
			if r := lookupctl(t, a, strings.Fields(command)...); r.code != 0 || steps(nsqd) != want {
				t.Errorf("%s, old %t: exit code %d after %q\n%s", command, isOld, r.code, steps(nsqd), &r.stderr)
			}
		}
	}
}

func TestSkippedTopicsAreNamed(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	nsqd.set("POST /channel/create", reply(http.StatusForbidden, ""))
	a := replicaOf(t, nsqd.host(), `{"topic":"t","missing":["a"]},{"topic":"u","missing":["a"]}`)
	a.set("POST /cluster/restore/topics",
		ok(`{"message":"DONE","channels":[{"topic":"t","channel":"a"},{"topic":"u","channel":"a"}]}`))
	r := lookupctl(t, a, "snapshot", "restore", "--topic", "t,u", snapshotFile(t))
	if out := r.stderr.String(); r.code != 1 || !strings.Contains(out, "topic t on 127.0.0.1:4150 lacks a: ") ||
		!strings.Contains(out, "topic u on 127.0.0.1:4150 lacks a, and was skipped; fix that nsqd's error") {
		t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), out)
	}
}

// Without /cluster/missing-channels, nothing says what an nsqd has to a client that lacks the debug permission.
func TestGuessedSteps(t *testing.T) {
	nsqd := nsqdWith(t, `{"topic_name":"t","channels":[{"channel_name":"a"}]}`)
	a := oldReplicaOf(t, nsqd.host())
	a.set("GET /debug", reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
	if r := lookupctl(t, a, "topic", "undelete", "t"); r.code != 0 || steps(nsqd) != "b" {
		t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
	}
	if r := lookupctl(t, a, "apply", "-f", writeFile(t, `topics.t = ["a"]`)); r.code != 1 || steps(nsqd) != "b" {
		t.Errorf("apply: exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
	}
	nsqd.set("GET /stats", reply(http.StatusForbidden, ""))
	if r := lookupctl(t, a, "topic", "undelete", "t"); r.code != 1 {
		t.Errorf("exit code %d, although the replica has named a missing channel", r.code)
	}
	a.set("POST /topic/undelete", ok(`{"message":"DONE","channels":[{"topic":"t","channel":"a"}],`+
		`"missing":[{"topic":"t","channel":"a","nodes":["other:4151"]},`+
		`{"topic":"u","channel":"a","nodes":["`+nsqd.host()+`"]}]}`))
	if r := lookupctl(t, a, "topic", "undelete", "t"); r.code != 1 ||
		!strings.Contains(r.stderr.String(), "may lack a") {
		t.Errorf("exit code %d, although this nsqd may lack the channel\n%s", r.code, &r.stderr)
	}
	a.set("GET /nodes", ok(`{"producers":[{"broadcast_address":"127.0.0.1","topics":["t","u"],"http_port":`+
		strings.TrimPrefix(nsqd.host(), "127.0.0.1:")+`}]}`))
	a.set("POST /topic/undelete", ok(`{"message":"DONE","channels":[{"topic":"t","channel":"a"},`+
		`{"topic":"u","channel":"a"}],"missing":[{"topic":"u","channel":"a","nodes":["`+nsqd.host()+`"]}]}`))
	if r := lookupctl(t, a, "topic", "undelete", "*"); r.code != 1 {
		t.Errorf("exit code %d, although a missing channel was skipped\n%s", r.code, &r.stderr)
	}
}

func TestUndeleteWithoutTheReadPermission(t *testing.T) {
	denied := reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`)
	for name, c := range map[string]struct {
		lookupd      routes
		usesResponse bool
	}{
		"may only write":            {routes{missingRoute: denied, "GET /nodes": denied}, true},
		"may not list nsqds":        {routes{"GET /nodes": denied}, true},
		"may read only other names": {routes{missingRoute: denied, "GET /nodes": ok(`{"producers":[]}`)}, true},
		"a proxy denies one route":  {routes{missingRoute: denied}, false},
	} {
		x, y := nsqdWith(t, backlogged), nsqdWith(t, backlogged)
		a := oldReplicaOf(t, x.host())
		for route, handler := range c.lookupd {
			a.set(route, handler)
		}
		wantY := ""
		if c.usesResponse {
			wantY = "b"
			a.set("POST /topic/undelete", ok(fmt.Sprintf(`{"message":"DONE","channels":[%[1]s},%[2]s}],`+
				`"missing":[%[1]s,"nodes":[%[3]q]},%[2]s,"nodes":[%[3]q,%[4]q]}]}`,
				`{"topic":"t","channel":"a"`, `{"topic":"t","channel":"b"`, x.host(), y.host())))
		}
		r := lookupctl(t, a, "topic", "undelete", "t")
		if r.code != 0 || steps(x) != "pause a b unpause" || steps(y) != wantY {
			t.Errorf("%s: exit code %d after %q and %q\n%s", name, r.code, steps(x), steps(y), &r.stderr)
		}
		x.set("GET /stats", denied)
		if r := lookupctl(t, a, "topic", "undelete", "t"); r.code != 1 {
			t.Errorf("%s: exit code %d, although an nsqd has failed", name, r.code)
		}
		r = lookupctl(t, a, "channel", "create", "t", "a")
		if name == "may only write" && (r.code != 1 || !strings.Contains(r.stderr.String(), "--skip-nsqds")) {
			t.Errorf("channel create: exit code %d\n%s", r.code, &r.stderr)
		}
	}
}

func TestApplyAsksOnlyForTheGapsOfItsTopics(t *testing.T) {
	for _, c := range []struct{ declared, otherChannels, requests int }{{1, 0, 1}, {20, 100, 20}, {20, 5, 1}} {
		declared := topology.Topics{}
		for i := range c.declared {
			declared[fmt.Sprint("t", i)] = []string{"a"}
		}
		registered := maps.Clone(declared)
		for i := range c.otherChannels {
			registered["other"] = append(registered["other"], fmt.Sprint("c", i))
		}
		topics, _ := json.Marshal(map[string]any{"topics": slices.Collect(maps.Keys(registered)),
			"channels": registered})
		a := serve(t, routes{"GET /topics": ok(string(topics)), missingRoute: ok(`{"nsqds":[]}`)})
		r := lookupctl(t, a, "apply", "-f", writeFile(t, declared.String()))
		asked := slices.DeleteFunc(a.asked("GET"), func(uri string) bool {
			return !strings.HasPrefix(uri, api.MissingChannelsPath)
		})
		askedForAll := slices.Contains(asked, api.MissingChannelsPath)
		if r.code != 0 || len(asked) != c.requests || askedForAll != (c.requests < c.declared) {
			t.Errorf("%+v: exit code %d after %q\n%s", c, r.code, asked, &r.stderr)
		}
	}
}

func TestApplyNamesTheNsqdsOfANewChannel(t *testing.T) {
	a := replicaOf(t, "n1:4151", `{"topic":"t","missing":["b"],"has_channel":true}`)
	lookupctl(t, a, "apply", "--dry-run", "-f", writeFile(t, `topics.t = ["a", "b", "c"]`)).want(t, 3,
		"+ channel b of topic t, also on n1:4150\n+ channel c of topic t, also on n1:4150\n",
		"lookupctl: the registry differs: 2 to create, 0 to delete, 0 still on nsqds; nothing was changed\n")

	// These nsqds have all registered channels, so the route omits them.
	var nodes, names []string
	for i := range 9 {
		names = append(names, fmt.Sprintf("n%d:4150", i))
		nodes = append(nodes, fmt.Sprintf(`{"broadcast_address":"n%d","tcp_port":4150,"topics":["t"]}`, i))
	}
	a.set("GET /nodes", ok(`{"producers":[`+strings.Join(nodes, ",")+`]}`))
	a.set("GET "+client.NsqdsPath, ok(`{"nsqds":[]}`))
	a.set(missingRoute, ok(`{"nsqds":[]}`))
	r := lookupctl(t, a, "apply", "--dry-run", "--prune", "-f", writeFile(t, `topics.t = ["a", "c"]`))
	if want := fmt.Sprintf("+ channel c of topic t, also on %[1]s\n! channel b of topic t is not in the file, "+
		"but exists on %[1]s\n", strings.Join(names, ", ")); r.stdout.String() != want {
		t.Errorf("%s%s", &r.stdout, &r.stderr)
	}

	a.set(missingRoute, reply(http.StatusServiceUnavailable, `{"message":"NOT_CONFIRMED"}`))
	if r := lookupctl(t, a, "apply", "--dry-run", "-f", writeFile(t, `topics.t = ["c"]`)); r.code != 1 {
		t.Errorf("exit code %d without the gaps\n%s", r.code, &r.stdout)
	}
}

func TestPruneWithoutDebugKeepsWhatAnNsqdHas(t *testing.T) {
	a := replicaOf(t, "n1:4151", `{"topic":"t","missing":["b"],"has_channel":true}`)
	// The nsqd may create the topic between the two reads.
	for _, topics := range []string{`["t"]`, `[]`} {
		a.set("GET /nodes",
			ok(`{"producers":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151,"topics":`+topics+`}]}`))
		r := lookupctl(t, a, "apply", "--dry-run", "--prune", "-f", writeFile(t, `topics.t = []`))
		want := "! channel a of topic t is not in the file, but exists on n1:4150\n- channel b of topic t\n"
		if r.stdout.String() != want {
			t.Errorf("%s%s", &r.stdout, &r.stderr)
		}
	}
}

func TestReportClaimsOnlyWhatIsKnown(t *testing.T) {
	nsqd := nsqdWith(t, `{"topic_name":"t","paused":true,"depth":5}`)
	a := replicaOf(t, nsqd.host(), lacksAll)
	a.set("GET /lookup", ok(`{"channels":["a"],"producers":[]}`))
	r := lookupctl(t, a, "channel", "create", "t", "a", "b")
	if r.stdout.String() != "channel a of topic t is already registered\ncreated channel b of topic t\n" ||
		strings.Contains(r.stderr.String(), "receives") {
		t.Errorf("%s%s", &r.stdout, &r.stderr)
	}
	a.set("POST /topic/create", ok(""))
	lookupctl(t, a, "topic", "create", "t").want(t, 0, "topic t is already registered\n", "")
	a.set("GET /lookup", reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
	lookupctl(t, a, "topic", "create", "t").want(t, 0, "topic t is registered\n", "")

	nsqd.set("POST /channel/create", reply(http.StatusForbidden, ""))
	r = lookupctl(t, a, "apply", "-f", writeFile(t, `topics.t = ["a", "b"]`))
	if !strings.HasSuffix(r.stdout.String(), "\n0 created, 0 deleted\n") {
		t.Errorf("%s%s", &r.stdout, &r.stderr)
	}
}

// /nodes omits an nsqd that has stopped sending PINGs, whose address is the likeliest to be reused.
func TestChannelsOfASilentNsqd(t *testing.T) {
	for _, c := range []struct{ announced, hostname, want string }{
		{"127.0.0.1", "production", "pause a b unpause"},
		{"127.0.0.1", "staging", ""},
		{"translated", "staging", ""},
	} {
		nsqd := nsqdWith(t, backlogged)
		nsqd.set("GET /info", ok(`{"hostname":"`+c.hostname+`"}`))
		a := replicaOf(t, nsqd.host(), lacksAll)
		a.set("GET /nodes", ok(`{"producers":[]}`))
		a.set("GET /cluster/nsqds", ok(fmt.Sprintf(`{"nsqds":[{"broadcast_address":%q,"tcp_port":4150,"http_port":%s,`+
			`"sessions":[{"hostname":"production"}]}]}`, c.announced, strings.TrimPrefix(nsqd.host(), "127.0.0.1:"))))
		r := lookupctl(t, a, "channel", "create", "t", "a", "b")
		if steps(nsqd) != c.want || strings.Contains(r.stderr.String(), "another nsqd") != (c.want == "") {
			t.Errorf("%+v: the nsqd got %q\n%s", c, steps(nsqd), &r.stderr)
		}
	}
}

func TestNsqdsThatCannotBeListedAfterTheChange(t *testing.T) {
	unconfirmed := reply(http.StatusServiceUnavailable, `{"message":"NOT_CONFIRMED"}`)
	for _, command := range []string{"topic undelete t", "channel create t a b"} {
		inBubble(t, func(t *testing.T) {
			nsqd := nsqdWith(t, backlogged)
			a, args := replicaOf(t, nsqd.host(), lacksAll), strings.Fields(command+" --timeout 50ms")
			served := a.routes[missingRoute]
			a.set(missingRoute, unconfirmed)
			r := lookupctl(t, a, args...)
			if out := r.stderr.String(); r.code != 1 || !strings.Contains(out, "nsqds may still lack t/a") ||
				!strings.Contains(out, "NOT_CONFIRMED") {
				t.Errorf("%s: exit code %d\n%s", command, r.code, out)
			}
			a.set(missingRoute, inOrder(unconfirmed, served))
			if r := lookupctl(t, a, args...); r.code != 0 || steps(nsqd) != "pause a b unpause" {
				t.Errorf("%s, during an election: exit code %d after %q", command, r.code, steps(nsqd))
			}
		})
	}
}

// nsqlookupd lists an nsqd twice while it has a stale connection, which may hold a channel that the nsqd has lost.
func TestStaleConnectionHidesNoMissingChannel(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	a := oldReplicaOf(t, nsqd.host())
	row := `{"broadcast_address":"127.0.0.1","topics":["t"],"http_port":` +
		strings.TrimPrefix(nsqd.host(), "127.0.0.1:") + `}`
	a.set("GET /nodes", ok(`{"producers":[`+row+`,`+row+`]}`))
	a.set("GET /debug", ok(`{"topic:t:":[`+row+`,`+row+`],"channel:t:a":[`+row+`]}`))
	if r := lookupctl(t, a, "channel", "create", "t", "a"); r.code != 0 || steps(nsqd) != "pause a b unpause" {
		t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
	}
}

func TestInterruptCausesOneWarning(t *testing.T) { inBubble(t, testInterruptCausesOneWarning) }

func testInterruptCausesOneWarning(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	nsqd := nsqdWith(t, backlogged)
	nsqd.set("POST /channel/create", func(http.ResponseWriter, *http.Request) {
		interrupt()
		time.Sleep(time.Millisecond)
	})
	a := withTopicU(replicaOf(t, nsqd.host(), lacksAll+`,{"topic":"u","missing":["a"]}`))
	r := (&run{ctx: ctx}).do(t, "--addr", a.URL, "apply", "-f", writeFile(t, "[topics]\nt = ['a', 'b']\nu = ['a']"))
	if out := r.stderr.String(); r.code != 1 || strings.Count(out, "warning") != 1 ||
		!strings.Contains(out, "may stay paused until you run: curl") ||
		!strings.Contains(out, "nsqds may still lack t/a, t/b, u/a; run the command again") {
		t.Errorf("exit code %d\n%s", r.code, out)
	}
}

func TestNsqdWithAStepIsNotCalledOffline(t *testing.T) {
	a := replicaOf(t, nsqdWith(t, backlogged).host(), lacksAll)
	a.set("GET /cluster/status", offlineStatus(`,"offline":[{"producer":"127.0.0.1:4150"}]`))
	if out := lookupctl(t, a, "channel", "create", "t", "a").stderr.String(); strings.Contains(out, "offline") {
		t.Error(out)
	}
}

func TestPartialUndeleteOfManyTopics(t *testing.T) {
	var names []string
	for i := range client.MaxConcurrent + 1 {
		names = append(names, fmt.Sprintf(`{"topic":"t%d","channel":"a"}`, i))
	}
	list := "[" + strings.Join(names, ",") + "]"
	a := replicaOf(t, "n1:4151", "")
	a.set("POST /topic/undelete", ok(`{"message":"DONE","partial":true,"created":`+list+`,"channels":`+list+`}`))
	r := lookupctl(t, a, "topic", "undelete", "*")
	if !strings.Contains(r.stdout.String(), "+ channel a of topic t0\n") ||
		!strings.Contains(r.stderr.String(), "use a backup") ||
		!slices.Contains(a.asked("GET"), api.MissingChannelsPath) {
		t.Errorf("asked %q\n%s%s", a.asked("GET"), &r.stdout, &r.stderr)
	}
}

// The nsqds of a topic are hidden from a token that may write it, but read only other topics.
func TestCreationFailsIfTheNsqdsAreHidden(t *testing.T) {
	for _, command := range []string{"channel create t a", "apply -f " + writeFile(t, `topics.t = ["a"]`)} {
		a := replicaOf(t, "n1:4151", lacksAll)
		a.set(missingRoute, reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
		a.set("GET /nodes", filtered(ok(`{"producers":[]}`)))
		a.set("GET /topics", filtered(ok(`{"topics":[],"channels":{}}`)))
		a.set("GET /debug", filtered(ok(`{}`)))
		if r := lookupctl(t, a, strings.Fields(command)...); r.code != 1 ||
			!strings.Contains(r.stderr.String(), "or pass --skip-nsqds") {
			t.Errorf("%s: exit code %d, %s", command, r.code, &r.stderr)
		}
		if r := lookupctl(t, a, strings.Fields(command+" --skip-nsqds")...); r.code != 0 {
			t.Errorf("%s --skip-nsqds: exit code %d, %s", command, r.code, &r.stderr)
		}
	}
}
