package ctl

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// nsqdWith returns an nsqd whose /stats has the given topic.
func nsqdWith(t *testing.T, topic string) *fake {
	t.Helper()
	return serve(t, routes{
		"GET /stats":           ok(`{"topics":[` + topic + `]}`),
		"POST /topic/pause":    ok(""),
		"POST /topic/unpause":  ok(""),
		"POST /channel/create": ok(""),
	})
}

// oldReplicaOf returns a lookupd without /cluster/missing-channels at which the nsqd has topic t, and
// lacks its channels a and b.
func oldReplicaOf(t *testing.T, nsqd string) *fake {
	t.Helper()
	host, port, _ := strings.Cut(nsqd, ":")
	row := `{"broadcast_address":"` + host + `","tcp_port":4150,"http_port":` + port + `,"topics":["t"]}`
	const channels = `"message":"DONE","index":7,"channels":[{"topic":"t","channel":"a"},{"topic":"t","channel":"b"}]`
	return serve(t, routes{
		"GET /nodes":           ok(`{"producers":[` + row + `]}`),
		"GET /debug":           ok(`{"topic:t:":[` + row + `]}`),
		"GET /topics":          ok(`{"topics":["t"],"channels":{"t":["a","b"]}}`),
		"POST /channel/create": ok(""),
		"POST /topics/apply":   ok(`{"message":"APPLIED"}`),
		"POST /topic/undelete": ok(
			`{` + channels + `,"missing":[{"topic":"t","channel":"a","nodes":["` + nsqd + `"]}]}`),
		"POST /channel/undelete": ok(
			`{"message":"DONE","missing":[{"topic":"t","channel":"a","nodes":["` + nsqd + `"]}]}`),
		"POST /cluster/restore":        ok(restoredJSON),
		"POST /cluster/restore/topics": ok(`{` + channels + `}`),
	})
}

const (
	lacksAll     = `{"topic":"t","missing":["a","b"]}`
	missingRoute = "GET " + api.MissingChannelsPath
)

// replicaOf is like oldReplicaOf, but the replica reports the given gap, if any, and denies /debug.
func replicaOf(t *testing.T, nsqd, gap string) *fake {
	t.Helper()
	a := oldReplicaOf(t, nsqd)
	host, port, _ := strings.Cut(nsqd, ":")
	a.set(missingRoute,
		ok(`{"nsqds":[{"broadcast_address":"`+host+`","tcp_port":4150,"http_port":`+port+`,"topics":[`+gap+`]}]}`))
	a.set("GET /debug", reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
	a.set("GET "+client.NsqdsPath,
		ok(`{"nsqds":[{"broadcast_address":"`+host+`","tcp_port":4150,"http_port":`+port+`,"sessions":[{}]}]}`))
	return a
}

// withTopicU adds topic u with channel a to the registry of a replica.
func withTopicU(a *fake) *fake {
	a.set("GET /topics", ok(`{"topics":["t","u"],"channels":{"t":["a","b"],"u":["a"]}}`))
	return a
}

// steps returns the nsqd's changes in short, as in "pause a unpause".
func steps(nsqd *fake) string {
	short := strings.NewReplacer("/topic/", "", "/channel/create?channel=", "", "?topic=t", "", "&topic=t", "")
	return short.Replace(strings.Join(nsqd.asked("POST"), " "))
}

const offlineAdvice = "run the command again when they are back, unless the replicas have created the channels by " +
	"then; two minutes after their return, `lookupctl --addr http://a doctor` names any that are still missing\n"

const backlogged = `{"topic_name":"t","depth":5}`

// channelCommands returns the commands that create channels a and b of topic t on nsqds.
func channelCommands(t *testing.T) []string {
	t.Helper()
	file := writeFile(t, `topics.t = ["a", "b"]`)
	return []string{
		"topic undelete t",
		"channel undelete t a",
		"apply -f " + file,
		"apply --prune -f " + file,
		"snapshot restore --topic t " + snapshotFile(t),
		"channel create t a b",
		"channel create t b", // It shares the backlog with a.
	}
}

func TestCommandsShareTheStepOnNsqds(t *testing.T) {
	for _, command := range channelCommands(t) {
		for _, isOld := range []bool{false, true} {
			nsqd := nsqdWith(t, backlogged)
			a, args := replicaOf(t, nsqd.host(), lacksAll), strings.Fields(command)
			if isOld {
				a = oldReplicaOf(t, nsqd.host())
			}
			if r := lookupctl(t, a, append(args, "--skip-nsqds")...); r.code != 0 || len(nsqd.calls) > 0 {
				t.Errorf("%s --skip-nsqds: exit code %d, and the nsqd got %q", command, r.code, nsqd.calls)
			}
			if r := lookupctl(t, a, args...); r.code != 0 || steps(nsqd) != "pause a b unpause" {
				t.Errorf("%s, old %t: exit code %d after %q\n%s", command, isOld, r.code, steps(nsqd), &r.stderr)
			}
			nsqd.Close()
			if r := lookupctl(t, a, args...); r.code != 1 ||
				!strings.Contains(r.stderr.String(), "will not receive that nsqd's messages") {
				t.Errorf("%s without the nsqd: exit code %d\n%s", command, r.code, &r.stderr)
			}
		}
	}
}

func TestOnlyNsqdsThatLackSomethingAreCalled(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	a := replicaOf(t, nsqd.host(), "")
	a.set("POST /topic/undelete", ok(`{"message":"DONE","channels":[{"topic":"t","channel":"a"}],"nsqds":["n"]}`))
	for _, command := range channelCommands(t) {
		r := lookupctl(t, a, strings.Fields(command)...)
		if r.code != 0 || len(nsqd.calls) > 0 || r.stderr.String() != "" {
			t.Errorf("%s: exit code %d, and the nsqd got %q\n%s", command, r.code, nsqd.calls, &r.stderr)
		}
	}
	if out := lookupctl(t, a, "topic", "undelete", "t").stdout.String(); strings.Contains(out, lostMessages) {
		t.Errorf("the deletion never reached the nsqd:\n%s", out)
	}

	old := oldReplicaOf(t, nsqd.host())
	row := `[{"broadcast_address":"127.0.0.1","http_port":` + strings.TrimPrefix(nsqd.host(), "127.0.0.1:") + `}]`
	old.set("GET /debug", ok(`{"topic:t:":`+row+`,"channel:t:a":`+row+`,"channel:t:b":`+row+`}`))
	lookupctl(t, old, "apply", "-f", writeFile(t, `topics.t = ["a", "b"]`)).want(t, 0, "0 created, 0 deleted\n", "")
	if len(nsqd.calls) > 0 {
		t.Errorf("without the route, the nsqd got %q", nsqd.calls)
	}
}

func TestPruneReadsDebugOnlyIfItMust(t *testing.T) {
	const restart = "stopped sending PINGs, so if this error persists, restart or stop n1:4150;"
	large := ok("{" + strings.Repeat(" ", 1000) + "}")
	silent, old := routes{"GET /nodes": ok(`{"producers":[]}`)}, routes{"GET " + client.NsqdsPath: nil}
	for _, c := range []struct {
		lookupd routes
		debug   http.HandlerFunc
		says    string
	}{
		{nil, large, "1 not deleted"},
		{silent, ok(`{"topic:t:":[{"broadcast_address":"n1"}]}`), "1 not deleted"},
		{silent, reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`), restart},
		{silent, large, restart},
		{old, large, "returned more than 1000 bytes; with --skip-nsqds and without --prune, apply needs no /debug"},
	} {
		a := replicaOf(t, "n1:4151", "")
		a.set("GET /debug", c.debug)
		for route, handler := range c.lookupd {
			a.set(route, handler)
		}
		r := &run{stdin: strings.NewReader("[topics]"), settings: func(s *settings) { s.limit = 1000 }}
		r.do(t, "--addr", a.URL, "apply", "--prune", "-f", "-")
		if r.code != 1 || len(a.asked("POST")) > 0 || !strings.Contains(r.stderr.String(), c.says) ||
			slices.Contains(a.asked("GET"), client.DebugPath) != (c.lookupd != nil) {
			t.Errorf("exit code %d after %q, want %q\n%s", r.code, a.calls, c.says, &r.stderr)
		}
	}
}

func TestRepairDoesAsLittleAsItCan(t *testing.T) {
	const delivering = `{"topic_name":"t","depth":5,"channels":[{"channel_name":"z"}]}`
	large := strings.Repeat(`{"topic_name":"other"},`, 100_000) + backlogged
	for name, c := range map[string]struct {
		gap, topic, create string
		stats              int
		want, says         string
	}{
		"has a channel": {`{"topic":"t","missing":["a","b"],"has_channel":true}`, delivering, "a b",
			0, "a b", "now has a, b\n"},
		"lacks its only channel":  {`{"topic":"t","missing":["a"]}`, backlogged, "a", 0, "a", "now has a\n"},
		"has no backlog to share": {lacksAll, `{"topic_name":"t"}`, "b", 1, "b", "it receives messages from now on"},
		"shares its backlog":      {lacksAll, backlogged, "b", 1, "pause a b unpause", "all its registered channels"},
		"shares it with a third": {`{"topic":"t","missing":["a","b","c"]}`, backlogged, "a b",
			1, "pause a b c unpause", ""},
		"has lost count": {lacksAll, `{"topic_name":"t","depth":0,"backend_depth":-2}`, "b",
			1, "pause a b unpause", "receives the waiting messages"},
		"is empty":               {lacksAll, `{"topic_name":"t"}`, "a b", 1, "pause a b unpause", ""},
		"has large stats":        {lacksAll, large, "a b", 1, "pause a b unpause", "5 waiting messages"},
		"has just got a channel": {lacksAll, delivering, "a b", 1, "a b", "from now on"},
		"is paused":              {lacksAll, `{"topic_name":"t","paused":true}`, "a b", 1, "a b", "stays paused"},
		"is gone":                {lacksAll, `{"topic_name":"other"}`, "a b", 1, "", ""},
		"has just got it":        {lacksAll, `{"topic_name":"t","channels":[{"channel_name":"a"}]}`, "a", 1, "", ""},
	} {
		nsqd := nsqdWith(t, c.topic)
		r := lookupctl(t, replicaOf(t, nsqd.host(), c.gap), strings.Fields("channel create t "+c.create)...)
		if r.code != 0 || steps(nsqd) != c.want || len(nsqd.asked("GET")) != c.stats ||
			!strings.Contains(r.stderr.String(), c.says) || (r.stderr.String() == "") != (c.want == "") {
			t.Errorf("%s: exit code %d after %q, want %q\n%s", name, r.code, nsqd.calls, c.want, &r.stderr)
		}
	}
}

func TestRepairWithFailingRequests(t *testing.T) {
	const (
		createA = "POST /channel/create?channel=a&topic=t"
		createB = "POST /channel/create?channel=b&topic=t"
		unpause = "/topic/unpause?topic=t"
	)
	fail := reply(http.StatusInternalServerError, `{"message":"INTERNAL_ERROR"}`)
	gone := reply(http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`)
	hasA := ok(`{"topics":[{"topic_name":"t","channels":[{"channel_name":"a"}]}]}`)
	for name, c := range map[string]struct {
		faults     routes
		code       int
		want, says string
	}{
		"one is lost": {routes{createB: inOrder(hangUp, ok(""))}, 0, "pause a b b unpause", "created a, b"},
		"no pause":    {routes{"POST /topic/pause": fail}, 1, "pause pause pause unpause", "run the command again"},
		"late pause": {routes{"POST /topic/pause": inOrder(hang, ok(""))},
			0, "pause pause a b unpause", "may yet be paused"},
		"no channel": {routes{createA: fail}, 1, "pause a a a unpause", "lacks a, b"},
		"one channel": {routes{createB: fail},
			1, "pause a b b b", "/channel/create?channel=b&topic=t' &&\n  curl"},
		"no response": {routes{createA: hangUp, "GET /stats": inOrder(ok(`{"topics":[`+backlogged+`]}`), hasA)},
			1, "pause a a a", unpause},
		"no unpause": {routes{"POST /topic/unpause": fail}, 1, "pause a b unpause unpause unpause", unpause},
		"no stats": {routes{createA: hangUp, "GET /stats": inOrder(ok(`{"topics":[`+backlogged+`]}`), fail)},
			1, "pause a a a", unpause},
		"deleted": {routes{createB: gone, "POST /topic/unpause": gone}, 0, "pause a b unpause", ""},
	} {
		inBubble(t, func(t *testing.T) {
			nsqd := nsqdWith(t, backlogged)
			for route, handler := range c.faults {
				nsqd.set(route, handler)
			}
			r := lookupctl(t, replicaOf(t, nsqd.host(), lacksAll), "channel", "create", "t", "a", "b")
			if r.code != c.code || steps(nsqd) != c.want || !strings.Contains(r.stderr.String(), c.says) {
				t.Errorf("%s: exit code %d after %q, want %q\n%s", name, r.code, steps(nsqd), c.want, &r.stderr)
			}
		})
	}
}

func TestRepairOutlastsAShortOutage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		nsqd := nsqdWith(t, backlogged)
		nsqd.set("POST /channel/create", hangUp)
		time.AfterFunc(1500*time.Millisecond, func() { nsqd.set("POST /channel/create", ok("")) })
		r := &run{settings: func(s *settings) { s.pollEvery = time.Second }}
		r.do(t, "--addr", replicaOf(t, nsqd.host(), lacksAll).URL, "topic", "undelete", "t")
		if r.code != 0 || steps(nsqd) != "pause a a a b unpause" {
			t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
		}
	})
}

func TestFailedNsqdDoesNotHoldUpAnother(t *testing.T) {
	for failing := range 2 {
		both := []*fake{nsqdWith(t, backlogged), nsqdWith(t, backlogged)}
		slices.SortFunc(both, func(x, y *fake) int { return strings.Compare(x.host(), y.host()) })
		both[failing].set("GET /stats", reply(http.StatusForbidden, ""))
		row := `{"broadcast_address":"127.0.0.1","http_port":`
		rows := strings.ReplaceAll(both[0].host()+"},"+both[1].host()+"}", "127.0.0.1:", row)
		a := oldReplicaOf(t, both[0].host())
		// The nsqds create the topic after apply has printed its plan.
		a.set("GET /debug", inOrder(ok(`{}`), ok(`{"topic:t:":[`+rows+`]}`)))
		r := lookupctl(t, a, "apply", "-f", writeFile(t, `topics.t = ["c"]`))
		if other := both[1-failing]; r.code != 1 || steps(other) != "pause a b c unpause" {
			t.Errorf("exit code %d after %q\n%s", r.code, steps(other), &r.stderr)
		}
	}
}

func TestPausedTopicDoesNotHideTheSkippedOnes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		nsqd := nsqdWith(t, backlogged)
		nsqd.set("POST /topic/unpause", reply(http.StatusInternalServerError, `{"message":"INTERNAL_ERROR"}`))
		a := withTopicU(replicaOf(t, nsqd.host(), lacksAll+`,{"topic":"u","missing":["a"]}`))
		r := lookupctl(t, a, "apply", "-f", writeFile(t, "[topics]\nt = ['a', 'b']\nu = ['a']"))
		if r.code != 1 || strings.Contains(steps(nsqd), "topic=u") ||
			!strings.Contains(r.stderr.String(), "topic u on 127.0.0.1:4150 lacks a, and was skipped") ||
			!strings.HasSuffix(r.stderr.String(), "run this command again\n") {
			t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
		}
	})
}

func TestInterruptLeavesNoTopicPaused(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	nsqd := nsqdWith(t, backlogged)
	nsqd.set("POST /channel/create", func(http.ResponseWriter, *http.Request) { interrupt() })
	r := (&run{ctx: ctx}).do(t, "--addr", replicaOf(t, nsqd.host(), lacksAll).URL, "topic", "undelete", "t")
	if r.code != 1 || steps(nsqd) != "pause a b unpause" {
		t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
	}
}

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

func TestClosedPipeEndsTheCommand(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	a := withTopicU(replicaOf(t, nsqd.host(), lacksAll+`,{"topic":"u","missing":["a"]}`))
	args := []string{"--addr", a.URL, "apply", "-f", writeFile(t, "[topics]\nt = ['a', 'b']\nu = ['a']")}
	if code := Run(t.Context(), args, nil, nil, io.Discard, closedPipe{}); code != 1 ||
		steps(nsqd) != "pause a b unpause" {
		t.Errorf("exit code %d after %q", code, steps(nsqd))
	}

	// A command that has changed nothing ends quietly, like any filter.
	var stderr strings.Builder
	if code := Run(t.Context(), args, nil, nil, closedPipe{}, &stderr); code != 141 || stderr.Len() > 0 {
		t.Errorf("exit code %d: %s", code, &stderr)
	}
}

func TestOfflineNsqdsAreNamed(t *testing.T) {
	a := oldReplicaOf(t, "n1:4151")
	a.set(missingRoute, ok(`{"nsqds":[],"just_left":["n2:4150","n3:4150"]}`))
	a.set("GET "+client.StatusPath, ok(`{"id":"1","summary":{"title":"x"},"findings":[{"kind":"nsqd_gone",`+
		`"offline":[{"producer":"n2:4150"},{"producer":"n4:4150"}]}]}`))
	lookupctl(t, a, "channel", "create", "t", "a").want(t, 0, "created channel a of topic t\n",
		"the replicas create t/a on these offline nsqds when they are back with the topic: n2:4150, n3:4150, n4:4150\n")
	// These channels are not declared.
	if out := lookupctl(t, a, "topic", "undelete", "t").stderr.String(); !strings.HasSuffix(
		strings.ReplaceAll(out, a.host(), "a"), "do not get t/a, t/b: n2:4150, n3:4150, n4:4150; "+offlineAdvice) {
		t.Errorf("topic undelete printed:\n%s", out)
	}
	// No nsqd is meant to get an ephemeral channel.
	lookupctl(t, a, "channel", "create", "t", "e#ephemeral").want(t, 0, "created channel e#ephemeral of topic t\n", "")
	// No nsqd has had a new topic.
	a.set("GET /lookup", inOrder(reply(http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`), ok(`{}`)))
	if r := lookupctl(t, a, "channel", "create", "t", "a", "b"); r.code != 0 || r.stderr.String() != "" {
		t.Errorf("exit code %d\n%s", r.code, &r.stderr)
	}
}

func TestRetiredNsqdsAreNotNamed(t *testing.T) {
	a := oldReplicaOf(t, "n1:4151")
	a.set(missingRoute, ok(`{"nsqds":[],"just_left":["a:1","crashed:1"]}`))
	a.set("GET "+client.NsqdsPath, ok(`{"nsqds":[],"drained":[{"producer":"a:1"},{"producer":"a:2"}]}`))
	lookupctl(t, a, "channel", "create", "t", "a").want(t, 0, "created channel a of topic t\n",
		"the replicas create t/a on these offline nsqds when they are back with the topic: crashed:1\n")
}

func TestInvalidChannelIsTheOnlyOneSent(t *testing.T) {
	a := serve(t, routes{"POST /channel/create": reply(http.StatusBadRequest, `{"message":"INVALID_ARG_CHANNEL"}`)})
	r := lookupctl(t, a, "channel", "create", "t", "a", "b!")
	if posts := a.asked("POST"); r.code != 1 || !slices.Equal(posts, []string{"/channel/create?channel=b%21&topic=t"}) {
		t.Errorf("exit code %d after %q", r.code, posts)
	}
}

func TestRejectedChannelNamesThoseThatWereOnlyRegistered(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	a := replicaOf(t, nsqd.host(), lacksAll)
	a.set("POST /channel/create", inOrder(ok(""), reply(http.StatusBadRequest, `{"message":"TOO_MANY_CHANNELS"}`)))
	r := lookupctl(t, a, "channel", "create", "t", "a", "b")
	const want = "nsqds may still lack t/a; to finish, run: lookupctl channel create t a\n"
	if r.code != 1 || len(nsqd.calls) > 0 || !strings.Contains(r.stderr.String(), want) {
		t.Errorf("exit code %d, and the nsqd got %q\n%s", r.code, nsqd.calls, &r.stderr)
	}

	a.set("POST /channel/create", inOrder(ok(""), reply(http.StatusBadRequest, `{"message":"TOO_MANY_CHANNELS"}`)))
	r = lookupctl(t, a, "channel", "create", "--", "t", "-a", "b")
	if !strings.Contains(r.stderr.String(), "lookupctl channel create -- t -a\n") {
		t.Errorf("the advice passes a name as a flag: %s", &r.stderr)
	}
}

func TestDeniedListOfNsqdsAdvisesNoRepeat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := replicaOf(t, nsqdWith(t, backlogged).host(), lacksAll)
		for route := range a.routes {
			if strings.HasPrefix(route, "GET ") {
				a.set(route, reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
			}
		}
		r := lookupctl(t, a, "channel", "create", "t", "a")
		if out := r.stderr.String(); r.code != 1 || !strings.Contains(out, "nsqds may still lack t/a\n") {
			t.Errorf("exit code %d\n%s", r.code, out)
		}
	})
}

func TestCopyingARegistryOnlyNamesMissingChannels(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	a := replicaOf(t, nsqd.host(), lacksAll)
	for _, args := range [][]string{{"snapshot", "restore", snapshotFile(t)}, {"import", "--from", a.URL}} {
		r := lookupctl(t, a, args...)
		if out := r.stderr.String(); r.code != 0 || len(nsqd.calls) > 0 || strings.Contains(out, "apply") ||
			!strings.Contains(out, "channel b of topic t is missing on 127.0.0.1:4150") {
			t.Errorf("%s: exit code %d, and the nsqd got %q\n%s", args, r.code, nsqd.calls, out)
		}
	}
}
