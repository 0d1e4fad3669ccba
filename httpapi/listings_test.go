package httpapi

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// consumers models how nsqlookupd's client libraries handle a status other than 200. keeps reports
// whether the client keeps its connections and continues to poll. Each rule follows the client's
// source code.
var consumers = []struct {
	name  string
	keeps func(status int, body string) bool
}{
	{"nsq-ruby", func(_ int, body string) bool { // lib/nsq/discovery.rb: an object without producers is an empty list
		var value any
		if json.Unmarshal([]byte(body), &value) != nil {
			return true
		}
		_, object := value.(map[string]any)
		_, text := value.(string)
		return !object && !text
	}},
	// DefaultNSQLookup.java: any value without producers ends the lookups
	{"JavaNSQClient", func(status int, body string) bool {
		if status >= http.StatusBadRequest { // Java's URL.openStream fails
			return true
		}
		var first any // Jackson ignores what follows, and takes an empty body for null
		err := json.NewDecoder(strings.NewReader(body)).Decode(&first)
		return err != nil && !errors.Is(err, io.EOF)
	}},
}

// rejecting returns servers that reject reads, keyed by the status that they respond with.
func rejecting(t *testing.T) map[int]*running {
	t.Helper()
	servers := make(map[int]*running)
	for status, err := range map[int]error{
		http.StatusServiceUnavailable:  api.ErrNotReady,
		http.StatusInternalServerError: errors.New("x"),
	} {
		f := newFakeReplica(t)
		f.readErr = err
		servers[status] = start(t, Config{Replica: f})
	}
	servers[http.StatusUnauthorized] = start(t, Config{Replica: newFakeReplica(t), Auth: authFile(t)})
	servers[http.StatusPermanentRedirect] = start(t, Config{Replica: newFakeReplica(t), TLSRequired: true})
	return servers
}

// No client may mistake an error that nsqlookupd never returns for an empty list.
func TestConsumersSurviveErrors(t *testing.T) {
	for status, s := range rejecting(t) {
		for _, path := range []string{"/lookup?ts=1&topic=t", "/nodes?ts=1", "/topics", "/channels?topic=t"} {
			g := get(t, s, path, "Accept", "*/*")
			if g.code != status || !strings.HasPrefix(g.header.Get("Content-Type"), "text/plain") {
				t.Errorf("%s: %d %s, want %d and text", path, g.code, g.header, status)
			}
			for _, c := range consumers {
				if !c.keeps(g.code, g.body) {
					t.Errorf("%s would drop its nsqds after %d %q from %s", c.name, g.code, g.body, path)
				}
			}
		}
	}
}

// Clients that are known to handle errors get them as JSON.
func TestJSONErrorsForCapableClients(t *testing.T) {
	words := map[int]string{503: "NOT_READY", 500: "INTERNAL_ERROR", 401: "UNAUTHORIZED", 308: "TLS_REQUIRED"}
	for status, s := range rejecting(t) {
		for name, c := range map[string]struct{ path, accept string }{
			"lookupctl and package discovery of all releases, go-nsq, nsqd, nsqadmin": {"/lookup?topic=t",
				"application/vnd.nsq; version=1.0"},
			"a script that asks for JSON":             {"/nodes", "application/json"},
			"a script that uses a parameter of reads": {"/topics?consistency=leader", "*/*"},
			"a script that uses a zone":               {"/lookup?topic=t&zone=a", "*/*"},
			"a change":                                {"", "*/*"},
		} {
			var body string
			if c.path == "" {
				// These servers fail only reads.
				if status == 503 || status == 500 {
					continue
				}
				body = unchunk(t, exchange(t, s.addr, "POST /topic/create?topic=t", ""))
			} else {
				body = get(t, s, c.path, "Accept", c.accept).body
			}
			if !strings.HasPrefix(body, `{"message":"`+words[status]+`"`) {
				t.Errorf("%d, %s: %s", status, name, body)
			}
		}
	}
}

// listedTopics is the body of /topics. Channels is nil unless the client has asked for them.
type listedTopics struct {
	Topics   []string            `json:"topics"`
	Channels map[string][]string `json:"channels,omitzero"`
}
