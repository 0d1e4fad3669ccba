package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/networks"
	"github.com/raftlookupd/raftlookupd/testkit/output"
)

// editedStream is a stream whose server's files a test edits. It needs a synctest bubble.
//
// At first, the nsqd n has the topics a and b, the index is 4, and the client may read everything.
// The client's address is 192.0.2.1, and its certificate names "app".
type editedStream struct {
	*httptest.ResponseRecorder

	t       *testing.T
	s       *Server
	replica *fakeReplica
	body    output.Text
	// taken is the length of the body that expect has checked.
	taken int
	// onEvent, if set, is called before each event is written.
	onEvent func()
	// onWrite, if set, is called before each write, and may fail it.
	onWrite func() error
	// lastID is the client's Last-Event-ID, or empty.
	lastID string
}

func newEditedStream(t *testing.T) *editedStream {
	t.Helper()
	e := &editedStream{ResponseRecorder: httptest.NewRecorder(), t: t, replica: newFakeReplica(t)}
	session := e.replica.apply(t, fsm.OpenSession(fsm.ProducerInfo{
		RemoteAddress:    "10.0.0.1:5000",
		Hostname:         "n",
		BroadcastAddress: "n",
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}))
	e.replica.apply(t, fsm.Register(session, "a", ""))
	e.replica.apply(t, fsm.Register(session, "b", ""))
	dir := t.TempDir()
	e.s = New(Config{
		Replica: e.replica,
		Auth:    writeRules(t, filepath.Join(dir, "auth.toml"), "{name='app', certificate='app', may=['read']}"),
		Watch:   WatchConfig{Heartbeat: time.Second},
	})
	t.Cleanup(func() { _ = e.s.Close(context.Background()) })
	path := filepath.Join(dir, "networks.toml")
	err := os.WriteFile(path, nil, 0o600)
	if err == nil {
		e.s.Networks, err = networks.Open(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func (e *editedStream) Write(b []byte) (int, error) {
	if e.onEvent != nil && strings.HasPrefix(string(b), "id: ") {
		e.onEvent()
	}
	if e.onWrite != nil {
		if err := e.onWrite(); err != nil {
			return 0, err
		}
	}
	return e.body.Write(b)
}

// open starts the stream, and returns half-way to its first heartbeat.
func (e *editedStream) open(query string) {
	r := httptest.NewRequestWithContext(e.t.Context(), http.MethodGet, "/watch"+query, nil)
	r.Header.Set("Last-Event-ID", e.lastID)
	withCertificate("app", true)(r)
	go e.s.handler.ServeHTTP(e, r)
	time.Sleep(time.Second / 2)
}

func (e *editedStream) edit(path, text string, reload func() (bool, error)) {
	err := os.WriteFile(path, []byte(text), 0o600)
	if err == nil {
		_, err = reload()
	}
	if err != nil {
		e.t.Error(err)
	}
}

func (e *editedStream) setNetworks(text string) { e.edit(e.s.Networks.Path, text, e.s.Networks.Reload) }

// setTopics limits the client to the given patterns. Without any, it may read all topics.
func (e *editedStream) setTopics(patterns string) {
	text := "[[entry]]\nname = 'app'\ncertificate = 'app'\nmay = ['read']\n"
	if patterns != "" {
		text += "topics = ['" + patterns + "']"
	}
	e.edit(e.s.cfg.Auth.Path, text, e.s.cfg.Auth.Reload)
}

// expect checks the events since the previous call, after the given time. An event is written as its
// ID, its kind, its topic and the hosts of its nsqds.
func (e *editedStream) expect(after time.Duration, want string) {
	e.t.Helper()
	synctest.Sleep(after)
	text := e.body.String()[e.taken:]
	e.taken += len(text)
	var events []string
	for block := range strings.SplitSeq(text, "\n\n") {
		var id, kind, data string
		if _, err := fmt.Sscanf(block, "id: %s\nevent: %s\ndata: %s", &id, &kind, &data); err != nil {
			continue // It is not an event.
		}
		var content struct {
			Topic     string
			Producers []fsm.ProducerInfo
		}
		if err := json.Unmarshal([]byte(data), &content); err != nil {
			e.t.Fatal(err)
		}
		event := strings.TrimSpace(strings.TrimPrefix(id, "01234567-") + " " + kind + " " + content.Topic)
		for _, p := range content.Producers {
			event += "@" + p.BroadcastAddress
		}
		events = append(events, event)
	}
	if got := strings.Join(events, ", "); got != want {
		e.t.Errorf("got  %q\nwant %q", got, want)
	}
}

// skip discards the events so far.
func (e *editedStream) skip() { e.taken = len(e.body.String()) }

const (
	viaOne = "['192.0.2.0/24'.addresses]\nn = 'one'\n"
	viaTwo = "['192.0.2.0/24'.addresses]\nn = 'two'\n"
)

func TestStreamFollowsItsAddressTable(t *testing.T) {
	for name, c := range map[string]struct{ query, before, after, want string }{
		"first table":      {"", "", viaOne, "4 topic a@one, 4 topic b@one"},
		"added entry":      {"", "['192.0.2.0/24'.addresses]\nm = 'far'", viaOne, "4 topic a@one, 4 topic b@one"},
		"changed entry":    {"", viaOne, viaTwo, "4 topic a@two, 4 topic b@two"},
		"removed table":    {"", viaOne, "['192.0.2.0/24']", "4 topic a@n, 4 topic b@n"},
		"exempted subnet":  {"", viaOne, viaOne + "['192.0.2.0/28']", "4 topic a@n, 4 topic b@n"},
		"named topics":     {"?topic=b&topic=none", viaOne, viaTwo, "4 topic b@two"},
		"another spelling": {"", viaOne, "['192.0.0.0/16'.addresses]\n'N.' = 'one'", ""},
		"a zone":           {"", viaOne, "['192.0.2.0/24']\nzone = 'z'\n" + viaOne, ""},
		"another network":  {"", "", "['10.0.0.0/8'.addresses]\nn = 'far'", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newEditedStream(t)
				e.setNetworks(c.before)
				e.open(c.query)
				e.skip()
				e.setNetworks(c.after)
				e.expect(time.Second/2, c.want)
				e.expect(3*time.Second, "")
			})
		})
	}
}

// An update between two heartbeats uses the new table, so undoing the edit must repeat the topics too.
func TestStreamFollowsAnEditThatIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		e.setNetworks(viaOne)
		e.open("")
		e.skip()
		e.setNetworks(viaTwo)
		e.replica.apply(t, fsm.CreateChannel("a", "c"))
		e.expect(0, "4 topic a@two, 5 topic b@two")
		e.setNetworks(viaOne)
		e.expect(time.Second, "5 topic a@one, 5 topic b@one")

		time.Sleep(time.Second / 4)
		e.setNetworks(viaTwo)
		e.replica.apply(t, fsm.CreateChannel("b", "c"))
		e.expect(0, "5 topic a@two, 6 topic b@two")
	})
}

// Resuming is no edit, and an edit repeats the named topics that exist at that time.
func TestResumedStreamFollowsEachEdit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		e.setNetworks(viaOne)
		e.lastID = "4"
		e.open("?topic=b&topic=c")
		e.expect(time.Second, "4 ready")
		e.setNetworks(viaTwo)
		e.expect(time.Second, "4 topic b@two")
		e.replica.apply(t, fsm.CreateTopic("c"))
		e.expect(time.Second, "5 topic c")
		e.setNetworks(viaOne)
		e.expect(time.Second, "5 topic b@one, 5 topic c")
	})
}

func TestStreamFollowsAnEditDuringAnUpdate(t *testing.T) {
	for name, c := range map[string]struct {
		// edits holds the file's content at each of the first events.
		edits []string
		want  string
	}{
		"kept":   {[]string{viaTwo}, "4 topic a@two, 4 topic b@two"},
		"undone": {[]string{viaTwo, viaOne}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newEditedStream(t)
				e.setNetworks(viaOne)
				e.onEvent = func() {
					if len(c.edits) > 0 {
						e.setNetworks(c.edits[0])
						c.edits = c.edits[1:]
					}
				}
				e.open("")
				e.expect(0, "0 topic a@one, 0 topic b@one, 4 ready")
				e.expect(time.Second, c.want)
			})
		})
	}
}

func TestStreamSendsGainedTopics(t *testing.T) {
	for name, c := range map[string]struct{ query, before, after, networks, want string }{
		"another pattern":    {"", "a", "a, b", "", "4 topic b@n"},
		"no more patterns":   {"", "a", "", "", "4 topic b@n"},
		"replaced pattern":   {"", "a", "b", "", "4 topic b@n"},
		"two topics":         {"", "none", "?", "", "4 topic a@n, 4 topic b@n"},
		"same topics":        {"", "a", "a*", "", ""},
		"lost topic":         {"", "", "a", "", ""},
		"named topics":       {"?topic=a", "a", "", "", ""},
		"gain and new table": {"", "a", "a, b", viaOne, "4 topic a@one, 4 topic b@one"},
		"loss and new table": {"", "", "a", viaOne, "4 topic a@one"},
		"only a new table":   {"", "a", "a", viaOne, "4 topic a@one"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newEditedStream(t)
				e.setTopics(c.before)
				e.open(c.query)
				e.skip()
				e.setTopics(c.after)
				e.setNetworks(c.networks)
				e.expect(time.Second/2, c.want)
				e.expect(3*time.Second, "")
			})
		})
	}
}

func TestStreamFollowsAnEditJustAfterItsAuthorization(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		e.setTopics("a")
		e.replica.onRead = func(context.Context) error {
			e.setTopics("a, b")
			return nil
		}
		e.open("")
		e.expect(time.Second, "0 topic a@n, 4 ready, 4 topic b@n")
	})
}

func TestStreamOmitsDeletionsFromBeforeAnyEdit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		e.setTopics("a")
		e.lastID = "4"
		e.open("")
		e.skip()
		for _, change := range []fsm.Change{fsm.CreateTopic("c"), fsm.DeleteTopic("c")} {
			e.replica.apply(t, change)
			e.expect(time.Second, "")
		}
		e.setTopics("")
		e.expect(time.Second, "6 topic b@n")
	})
}

// The client learns what happened to its topics while it could not read them, and nothing about
// the topics that it still may not read.
func TestStreamCatchesUpOnRegainedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		e.replica.apply(t, fsm.CreateTopic("c"))
		e.replica.apply(t, fsm.CreateTopic("d"))
		e.replica.apply(t, fsm.DeleteTopic("d"))
		e.setTopics("?")
		e.open("")
		e.expect(0, "0 topic a@n, 0 topic b@n, 0 topic c, 7 ready")
		e.setTopics("a")
		e.expect(time.Second, "")
		e.replica.apply(t, fsm.CreateChannel("b", "new"))
		e.replica.apply(t, fsm.DeleteTopic("c"))
		e.replica.apply(t, fsm.CreateTopic("secret"))
		e.replica.apply(t, fsm.DeleteTopic("secret"))
		e.expect(time.Second, "")
		e.setTopics("a, b")
		e.expect(time.Second, "11 topic b@n")
		e.setTopics("?")
		e.expect(time.Second, "11 gone c")

		// A snapshot erases the record of deletions.
		restoreItself(t, e.replica)
		e.setTopics("")
		e.expect(time.Second, "")
	})
}

// A stream of named topics hears of no others, whatever its client gains.
func TestStreamOfNamedTopicsGainsNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		e.open("?topic=a")
		e.skip()
		e.setTopics("a")
		e.expect(time.Second, "")
		e.replica.apply(t, fsm.DeleteTopic("b"))
		e.setTopics("")
		e.expect(time.Second, "")
	})
}

// Whichever write fails, the stream ends there. A later event's ID would hide the lost one.
func TestStreamEndsAtAFailedWrite(t *testing.T) {
	// The stream writes its preamble, four events of three parts each, and a heartbeat.
	for failing := range int64(1 + 4*3 + 1) {
		synctest.Test(t, func(t *testing.T) {
			e := newEditedStream(t)
			var writes atomic.Int64
			e.onWrite = func() error {
				if writes.Add(1) > failing {
					return io.ErrClosedPipe
				}
				return nil
			}
			e.lastID = "fedcba98-4"
			e.open("")
			time.Sleep(2 * time.Second)
			if n, open := writes.Load(), e.replica.registry.Watchers(); n != failing+1 || open != 0 {
				t.Errorf("write %d failed, but there were %d, and %d streams are open", failing+1, n, open)
			}
		})
	}
}

// Close does not wait for the rest of an update, which may be long.
func TestStreamEndsWithinAnUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		e.onEvent = func() { _ = e.s.Close(t.Context()) }
		e.open("")
		e.expect(0, "0 topic a@n")
	})
}
