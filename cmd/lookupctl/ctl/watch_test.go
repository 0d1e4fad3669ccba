package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	captured "github.com/raftlookupd/raftlookupd/testkit/output"
)

// world is the registry that a fake replica serves.
type world struct {
	index  int
	topics map[string]string // the channels of each topic, as JSON
	nodes  string            // as JSON
}

// show makes the fake serve w from /nodes and /watch.
func (f *fake) show(w world) {
	f.set("GET /nodes", ok(`{"producers":[`+w.nodes+`]}`))
	f.set("GET /watch", func(rw http.ResponseWriter, r *http.Request) {
		// Without a heartbeat, a real replica would leave the cluster out of its event IDs.
		if !r.URL.Query().Has("heartbeat") {
			http.Error(rw, `{"message":"INVALID_REQUEST"}`, http.StatusBadRequest)
			return
		}
		rw.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(rw, "retry: 1000\n\n")
		event := func(index int, kind, data string) {
			_, _ = fmt.Fprintf(rw, "id: c1-%d\nevent: %s\ndata: {%s}\n\n", index, kind, data)
		}
		if r.Header.Get("Last-Event-ID") != fmt.Sprint("c1-", w.index) {
			event(0, "resync", "")
			for topic, channels := range w.topics {
				if only := r.URL.Query()["topic"]; len(only) == 0 || slices.Contains(only, topic) {
					event(0, "topic",
						fmt.Sprintf(`"topic":%q,"index":1,"channels":[%s],"producers":[]`, topic, channels))
				}
			}
		}
		_, _ = io.WriteString(rw, ": heartbeat\n\n")
		event(w.index, "ready", "")
		_ = http.NewResponseController(rw).Flush()
		<-r.Context().Done()
	})
}

func nodeWith(topics, tombstones string) string {
	return `{"broadcast_address":"n1","tcp_port":4150,"http_port":4151,"topics":[` + topics +
		`],"tombstones":[` + tombstones + `]}`
}

// watcher is a watch that runs until the test ends.
type watcher struct {
	*run
	t      *testing.T
	cancel context.CancelFunc
	done   chan struct{}
}

func watch(t *testing.T, args ...string) *watcher {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	w := &watcher{
		run:    &run{ctx: ctx, settings: func(p *settings) { p.minInterval = time.Millisecond }},
		t:      t,
		cancel: cancel,
		done:   make(chan struct{}),
	}
	go func() {
		defer close(w.done)
		w.do(t, append([]string{"watch", "--interval", "1ms"}, args...)...)
	}()
	t.Cleanup(w.end)
	return w
}

func (w *watcher) end() {
	w.cancel()
	<-w.done
}

// shows waits until exactly these lines were printed.
func (w *watcher) shows(lines ...string) {
	w.t.Helper()
	want := ""
	for _, line := range lines {
		want += time.Date(2024, 2, 29, 12, 0, 0, 0, time.UTC).Local().Format(time.TimeOnly) + "  " + line + "\n"
	}
	w.printed(&w.stdout, want)
}

func (w *watcher) printed(where *captured.Text, want string) {
	w.t.Helper()
	eventually.True(w.t, patience, "the lines", func() error {
		if got := where.String(); got != want {
			return fmt.Errorf("shows\n%swant\n%s", got, want)
		}
		return nil
	})
}

func TestWatchReadsALargeEvent(t *testing.T) {
	a := serve(t, routes{})
	a.show(world{index: 1, topics: map[string]string{"t1": strings.Repeat(" ", 100<<10) + `"c1"`}})
	w := watch(t, "--addr", a.URL)
	w.printed(&w.stderr, "watching 1 topic at "+a.URL+" until Ctrl-C\n")
}

func TestWatch(t *testing.T) {
	a := serve(t, routes{})
	a.show(world{index: 1, topics: map[string]string{"t1": `"c1"`}})
	w := watch(t, "--addr", a.URL)
	w.printed(&w.stderr, "watching 1 topic at "+a.URL+" until Ctrl-C\n")
	both := map[string]string{"t1": "", "t2": `"c2"`}
	var lines []string
	for i, step := range []struct {
		world world
		lines []string
	}{
		{world{topics: map[string]string{"t1": `"c1"`, "t2": `"c2"`}, nodes: nodeWith("", "")},
			[]string{"+ topic t2", "+ channel c2 of t2", "+ producer n1:4150"}},
		{world{topics: both, nodes: nodeWith(`"t1"`, "false")},
			[]string{"- channel c1 of t1", "+ producer n1:4150 of t1"}},
		{world{topics: both, nodes: nodeWith(`"t1"`, "true")}, []string{"~ producer n1:4150 of t1 is tombstoned"}},
		{world{topics: both, nodes: nodeWith(`"t1"`, "false")},
			[]string{"~ producer n1:4150 of t1 is no longer tombstoned"}},
		{world{topics: both, nodes: nodeWith(`"t1","t2"`, "false,true")},
			[]string{"+ producer n1:4150 of t2", "~ producer n1:4150 of t2 is tombstoned"}},
		{world{topics: map[string]string{"t1": ""}},
			[]string{"- producer n1:4150 of t2", "- producer n1:4150 of t1", "- producer n1:4150",
				"- channel c2 of t2", "- topic t2"}},
	} {
		step.world.index = i + 2
		a.show(step.world)
		lines = append(lines, step.lines...)
		w.shows(lines...)
	}
	w.end()
	if w.code != 0 {
		t.Errorf("exit code %d", w.code)
	}
}

func TestWatchOfSomeTopics(t *testing.T) {
	a := serve(t, routes{})
	a.show(world{index: 1})
	w := watch(t, "--addr", a.URL, "-o", "json", "t1")
	w.printed(&w.stderr, "watching 0 topics at "+a.URL+" until Ctrl-C\n")
	a.show(world{index: 2, topics: map[string]string{"t1": `"c"`, "t2": `"c"`}, nodes: nodeWith(`"t1","t2"`, "")})
	const at = `{"time":"2024-02-29T12:00:00Z","event":`
	w.printed(&w.stdout, at+`"topic_created","topic":"t1","channel":"","producer":""}`+"\n"+
		at+`"channel_created","topic":"t1","channel":"c","producer":""}`+"\n"+
		at+`"producer_added","topic":"t1","channel":"","producer":"n1:4151"}`+"\n")
}

// An unchanged registry is not read again.
func TestWatchOfAnIdleRegistryIsCheap(t *testing.T) {
	a := serve(t, routes{})
	a.show(world{index: 1})
	watch(t, "--addr", a.URL)
	eventually.True(t, patience, "some looks", func() error {
		if n := len(a.asked("GET")); n < 30 {
			return fmt.Errorf("%d calls", n)
		}
		return nil
	})
	if calls := strings.Join(a.asked("GET"), " "); strings.Count(calls, "/nodes") != 1 {
		t.Error(calls)
	}
}

func TestWatchFailsOver(t *testing.T) {
	a, b := serve(t, routes{}), serve(t, routes{})
	a.show(world{index: 5, topics: map[string]string{"t1": ""}})
	b.show(world{index: 5, topics: map[string]string{"t1": ""}})
	w := watch(t, "--addr", a.URL, "--addr", b.URL)
	began := "watching 1 topic at " + a.URL + " until Ctrl-C\n"
	w.printed(&w.stderr, began)
	a.set("GET /watch", reply(http.StatusServiceUnavailable, `{"message":"NOT_READY"}`))
	w.printed(&w.stderr, began+"connected to "+b.URL+"\n")
	b.show(world{index: 6})
	w.shows("- topic t1")
	b.set("GET /watch", reply(http.StatusServiceUnavailable, `{"message":"CLOSED"}`))
	nobody := "http://a returned NOT_READY: the replica is not ready; see 'lookupctl status', retry, or choose " +
		"another replica with --addr; retrying\n"
	w.printed(&w.stderr, began+"connected to "+b.URL+"\n"+strings.Replace(nobody, "http://a", a.URL, 1))
	b.show(world{index: 7})
	w.printed(&w.stderr,
		began+"connected to "+b.URL+"\n"+strings.Replace(nobody, "http://a", a.URL, 1)+"connected to "+b.URL+"\n")
	w.shows("- topic t1")
}

// watch must not combine responses from two replicas.
func TestWatchDoesNotMixReplicas(t *testing.T) {
	a, b := serve(t, routes{}), serve(t, routes{})
	a.show(world{index: 5, topics: map[string]string{"only at a": ""}})
	a.set("GET /nodes", reply(http.StatusServiceUnavailable, `{"message":"CLOSED"}`))
	b.show(world{index: 5, topics: map[string]string{"t1": ""}})
	w := watch(t, "--addr", a.URL, "--addr", b.URL)
	w.printed(&w.stderr, "watching 1 topic at "+b.URL+" until Ctrl-C\n")
	b.show(world{index: 6})
	w.shows("- topic t1")
}

// watch resumes from the last event ID.
func TestWatchResumes(t *testing.T) {
	const topic = "id: c1-3\nevent: topic\ndata: {\"topic\":%q,\"channels\":[\"c\"]}\n\n"
	const ready = "id: c1-%d\nevent: ready\ndata: {}\n\n"
	all := fmt.Sprintf(topic+topic+ready, "a", "b", 3)
	a := serve(t, routes{"GET /nodes": ok(`{"producers":[]}`)})
	a.set("GET /watch", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		switch last := r.Header.Get("Last-Event-ID"); last {
		case "":
			_, _ = io.WriteString(w, all)
		case "c1-3":
			_, _ = fmt.Fprintf(w, "id: c1-3\nevent: gone\ndata: {\"topic\":\"a\"}\n\n"+topic+ready, "new", 5)
		default:
			_, _ = io.WriteString(w, "event: resync\ndata: {}\n\n"+all)
		}
	})
	w := watch(t, "--addr", a.URL)
	changed := []string{"- channel c of a", "- topic a", "+ topic new", "+ channel c of new"}
	undone := []string{"- channel c of new", "- topic new", "+ topic a", "+ channel c of a"}
	eventually.True(t, patience, "events", func() error {
		if got := events(w.stdout.String()); !strings.HasPrefix(got, strings.Join(append(changed, undone...), "\n")) {
			return errors.New(got)
		}
		return nil
	})
}

// events strips the timestamps from printed lines.
func events(printed string) string {
	lines := strings.Split(printed, "\n")
	for i, line := range lines {
		_, lines[i], _ = strings.Cut(line, "  ")
	}
	return strings.Join(lines, "\n")
}

func TestWatchExitsWhenOutputFails(t *testing.T) {
	a := serve(t, routes{})
	a.show(world{index: 1})
	var stderr captured.Text
	p := newProgram(nil, nil, brokenPipe{}, &stderr)
	p.minInterval = time.Millisecond
	ended := make(chan int)
	go func() { ended <- p.run(t.Context(), []string{"--addr", a.URL, "watch", "--interval", "1ms"}) }()
	eventually.True(t, patience, "the start", func() error {
		if stderr.String() == "" {
			return errors.New("not yet")
		}
		return nil
	})
	a.show(world{index: 2, topics: map[string]string{"t": ""}})
	if code := <-ended; code != 1 ||
		!strings.HasSuffix(stderr.String(), "lookupctl: write output: file already closed\n") {
		t.Errorf("exit code %d, %s", code, stderr.String())
	}
}

func TestFlagsSetThePollInterval(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for polled, command := range map[string]string{
			"/watch": "watch --interval 20s",
			"/nodes": "shadow --every 20s --from " + shadowed(t, "r:2", `"x"`).URL,
		} {
			a := shadowed(t, "r:1", `"x"`)
			if polled == "/watch" {
				a.show(world{index: 1})
			}
			ctx, cancel := context.WithTimeout(t.Context(), 70*time.Second)
			r := (&run{ctx: ctx}).do(t, strings.Fields("--addr "+a.URL+" "+command)...)
			cancel()
			polls := slices.DeleteFunc(a.asked(http.MethodGet), func(target string) bool {
				return !strings.HasPrefix(target, polled)
			})
			if len(polls) != 4 {
				t.Errorf("%s: %d polls in 70 s, want 4\n%s", command, len(polls), r.stderr.String())
			}
		}
	})
}
