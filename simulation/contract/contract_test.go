package contract

import (
	"net/http"
	"regexp"
	"runtime/debug"
	"slices"
	"sync"
	"testing"

	"github.com/raftlookupd/raftlookupd/httpapi/openapi"
	"github.com/raftlookupd/raftlookupd/httpapi/openapi/openapitest"
	"github.com/raftlookupd/raftlookupd/simulation"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // A simulation has a small heap and allocates quickly.
	m.Run()
}

var scenarios = map[string]func(client){
	"reads":          reads,
	"parameters":     parameters,
	"rejections":     rejections,
	"membership":     membership,
	"backups":        backups,
	"pauses":         pauses,
	"no_cluster":     noCluster,
	"no_quorum":      noQuorum,
	"partial_view":   partialView,
	"bad_disk":       badDisk,
	"tls_and_tokens": tlsAndTokens,
	"some_topics":    someTopics,
}

// unreachable lists what the scenarios need not produce. The tests of httpapi cover these items with
// a fake replica.
var unreachable = []string{
	"GET /debug/pprof/profile", // The CPU profiler needs real time.
	"OVERLOADED",               // Work takes no virtual time.
	"CLOSED",                   // The HTTP server stops before the replica does.
	"INTERNAL_ERROR",           // It would be a bug.
	"REQUEST_CANCELED",         // The client has gone.
}

// Every response in the scenarios must match the description, and together they must include a
// success of every operation, every error code, every event and every header.
func TestResponsesMatchTheDescription(t *testing.T) {
	description, err := openapitest.Load(openapi.JSON())
	if err != nil {
		t.Fatal(err)
	}
	seen := &coverage{items: map[string]bool{}}
	// A cleanup runs after the parallel subtests.
	t.Cleanup(func() {
		for name := range scenarios {
			if !seen.items["scenario "+name] {
				return // It has failed, or was excluded by -run.
			}
		}
		for _, item := range described(description) {
			if !seen.items[item] && !slices.Contains(unreachable, item) {
				t.Errorf("%s is described, but no scenario produced it", item)
			}
		}
	})
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) {
				scenario(client{World: w, description: description, seen: seen})
			})
			seen.mark("scenario " + name)
		})
	}
}

// described returns the operations, headers, events and error codes of the description.
func described(d *openapitest.Description) []string {
	var items []string
	for _, o := range d.Operations {
		items = append(items, o.String())
		success := o.Responses.Status(http.StatusOK).Value
		for name := range success.Headers {
			items = append(items, "header "+http.CanonicalHeaderKey(name))
		}
		for name := range d.Events(success) {
			items = append(items, "event "+name)
		}
	}
	for code := range d.Statuses {
		items = append(items, code)
	}
	slices.Sort(items)
	return slices.Compact(items)
}

// coverage records which items of described have been seen. It is safe for concurrent use.
type coverage struct {
	mu    sync.Mutex
	items map[string]bool
}

var eventLine = regexp.MustCompile(`(?m)^event: (\w+)$`)

func (c *coverage) add(o openapitest.Operation, r openapitest.Response) {
	if r.Status != http.StatusOK {
		c.mark(r.ErrorCode())
		return
	}
	c.mark(o.String())
	for name := range r.Header {
		c.mark("header " + name)
	}
	if r.Header.Get("Content-Type") == "text/event-stream" {
		for _, match := range eventLine.FindAllSubmatch(r.Body, -1) {
			c.mark("event " + string(match[1]))
		}
	}
}

func (c *coverage) mark(item string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.items[item] = true
}
