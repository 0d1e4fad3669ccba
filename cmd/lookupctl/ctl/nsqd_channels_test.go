package ctl

import (
	"context"
	"net/http"
	"strings"
	"testing"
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

// replicaOf returns a replica at which the nsqd has topic t, and lacks its channels a and b.
func replicaOf(t *testing.T, nsqd string) *fake {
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
		"POST /cluster/restore":        ok(restoredJSON),
		"POST /cluster/restore/topics": ok(`{` + channels + `}`),
	})
}

// steps returns the nsqd's changes in short, as in "pause a unpause".
func steps(nsqd *fake) string {
	short := strings.NewReplacer("/topic/", "", "/channel/create?channel=", "", "?topic=t", "", "&topic=t", "")
	return short.Replace(strings.Join(nsqd.asked("POST"), " "))
}

const backlogged = `{"topic_name":"t","depth":5}`

func TestCommandsShareTheStepOnNsqds(t *testing.T) {
	for _, c := range []struct {
		command, want string
		unreachable   int // the exit code if the nsqd is unreachable
	}{
		{"topic undelete t", "pause a b unpause", 1},
		{"apply -f " + writeFile(t, `topics.t = ["a", "b"]`), "pause a b unpause", 1},
		{"snapshot restore --topic t " + snapshotFile(t), "pause a b unpause", 0},
		{"channel create t b", "pause b unpause", 0},
	} {
		nsqd := nsqdWith(t, backlogged)
		a, args := replicaOf(t, nsqd.host()), strings.Fields(c.command)
		if r := lookupctl(t, a, append(args, "--skip-nsqds")...); r.code != 0 || len(nsqd.calls) > 0 {
			t.Errorf("%s --skip-nsqds: exit code %d, and the nsqd got %q", c.command, r.code, nsqd.calls)
		}
		if r := lookupctl(t, a, args...); r.code != 0 || steps(nsqd) != c.want {
			t.Errorf("%s: exit code %d after %q, want %q\n%s", c.command, r.code, steps(nsqd), c.want, &r.stderr)
		}
		nsqd.Close()
		if r := lookupctl(t, a, args...); r.code != c.unreachable ||
			!strings.Contains(r.stderr.String(), "will not receive that nsqd's messages") {
			t.Errorf("%s without the nsqd: exit code %d\n%s", c.command, r.code, &r.stderr)
		}
	}
}

func TestPausingOnNsqds(t *testing.T) {
	const unpause = "/topic/unpause?topic=t"
	for name, c := range map[string]struct{ topic, failing, want, says string }{
		"empty":   {`{"topic_name":"t"}`, "", "pause a b unpause", ""},
		"paused":  {`{"topic_name":"t","paused":true}`, "", "a b", "stays paused"},
		"flowing": {`{"topic_name":"t","channels":[{"channel_name":"a"}]}`, "", "b", "already taken"},
		"behind": {`{"topic_name":"t","depth":5,"channels":[{"channel_name":"a"}]}`, "", "pause b unpause",
			"5 wait"},
		"complete":  {`{"topic_name":"t","channels":[{"channel_name":"a"},{"channel_name":"b"}]}`, "", "", ""},
		"gone":      {`{"topic_name":"other"}`, "", "", ""},
		"no pause":  {backlogged, "/topic/pause", "pause unpause", "run the command again"},
		"no create": {backlogged, "/channel/create", "pause a unpause", "run the command again"},
		"stuck":     {backlogged, "/topic/unpause", "pause a b unpause", unpause},
	} {
		nsqd := nsqdWith(t, c.topic)
		nsqd.set("POST "+c.failing, reply(http.StatusInternalServerError, `{"message":"INTERNAL_ERROR"}`))
		r := lookupctl(t, replicaOf(t, nsqd.host()), "topic", "undelete", "t")
		if steps(nsqd) != c.want || (r.code != 0) != (c.failing != "") || !strings.Contains(r.stderr.String(), c.says) {
			t.Errorf("%s: exit code %d after %q, want %q\n%s", name, r.code, steps(nsqd), c.want, &r.stderr)
		}
	}
}

func TestInterruptLeavesNoTopicPaused(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	nsqd := nsqdWith(t, backlogged)
	nsqd.set("POST /channel/create", func(http.ResponseWriter, *http.Request) { interrupt() })
	r := (&run{ctx: ctx}).do(t, "--addr", replicaOf(t, nsqd.host()).URL, "topic", "undelete", "t")
	if r.code != 1 || steps(nsqd) != "pause a b unpause" {
		t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
	}
}

func TestCopyingARegistryOnlyNamesMissingChannels(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	a := replicaOf(t, nsqd.host())
	for _, args := range [][]string{{"snapshot", "restore", snapshotFile(t)}, {"import", "--from", a.URL}} {
		r := lookupctl(t, a, args...)
		if out := r.stderr.String(); r.code != 0 || len(nsqd.calls) > 0 || !strings.Contains(out, "apply -f -") ||
			!strings.Contains(out, "channel b of topic t is missing on 127.0.0.1:4150") {
			t.Errorf("%s: exit code %d, and the nsqd got %q\n%s", args, r.code, nsqd.calls, out)
		}
	}
}
