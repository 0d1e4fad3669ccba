package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/httpapi/statuspage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

type object = map[string]any

// replica is a fake replica that serves the page with data from the test. It derives findings from
// that data as a real replica does.
type replica struct {
	*httptest.Server
	mu      sync.Mutex
	status  api.Status // without findings
	says    map[string]findings.Report
	about   findings.Registry
	cacert  string
	topics  []object
	nsqds   []object
	history []object
	hidden  []object // tombstones
	token   string   // required from the page, if set
}

// healthy returns a fake replica in a healthy cluster of three.
func healthy(t testing.TB) *replica {
	t.Helper()
	r := &replica{
		says: make(map[string]findings.Report),
		status: api.Status{
			Name:    "lookup1",
			ID:      "id1",
			Role:    "voter",
			Leader:  "lookup2",
			Term:    4,
			Ready:   true,
			Version: "0.2.0",
			Registry: api.RegistryStatus{
				Index:       4711,
				Fingerprint: "258ab6870f51e2da94fd5a8a216c339e",
				Topics:      2,
				Channels:    3,
				Producers:   1,
				Sessions:    1,
			},
		},
	}
	for i := range 3 {
		name := fmt.Sprintf("lookup%d", i+1)
		r.says[fmt.Sprintf("id%d", i+1)] = findings.Report{UptimeMS: time.Hour.Milliseconds()}
		r.status.Members = append(r.status.Members, api.Member{
			Name:         name,
			ID:           fmt.Sprintf("id%d", i+1),
			Role:         "voter",
			Alive:        true,
			Health:       "healthy",
			AppliedIndex: 4711,
			Version:      "0.2.0",
			Addresses:    api.Addresses{HTTP: name + ":4161"},
			ClusterTLS:   api.ClusterTLS{Mode: "off"},
		})
	}
	r.status.Members[1].Role = "leader"
	r.status.Members[1].LedMS = (50 * time.Hour).Milliseconds()
	r.topics = []object{{
		"topic":     "clicks",
		"channels":  1,
		"producers": 1,
		"hidden":    0,
	}, {"topic": "orders", "channels": 2, "producers": 0, "hidden": 0}}
	r.nsqds = []object{nsqd("queue1")}
	r.history = []object{{
		"index":   4711,
		"time":    time.Now(),
		"kind":    "topic_deleted",
		"topic":   "invoices",
		"replica": "lookup2",
		"address": "10.0.0.9:51312",
		"caller":  "ops",
	}}
	r.Server = httptest.NewServer(statuspage.Handler(http.HandlerFunc(r.serve)))
	t.Cleanup(r.Close)
	return r
}

// withFindings returns the status with its findings and summary filled in.
func (r *replica) withFindings() api.Status {
	s, now := r.status, time.Now()
	f := findings.Facts{Status: s, Now: now, Reports: r.says, SlowWrite: 200 * time.Millisecond, Registry: r.about}
	s.Voting = findings.VotingOf(f)
	s.Findings = findings.Of(f)
	for i := range s.Findings {
		s.Findings[i].Since = now.Add(-3 * time.Minute)
	}
	s.Summary = findings.Summarize(&s)
	return s
}

func nsqd(host string) object {
	return object{
		"broadcast_address": host,
		"tcp_port":          4150,
		"http_port":         4151,
		"hostname":          host,
		"version":           "1.3.0",
		"active":            true,
		"silent_ms":         1200,
		"topology_zone":     "",
		"topology_region":   "",
		"sessions":          []object{{"replica": "lookup1", "from": "10.0.0.5:52708", "orphan": false}},
	}
}

func (r *replica) serve(w http.ResponseWriter, q *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var body any
	switch q.URL.Path {
	case "/cluster/overview":
		body = object{
			"status":  r.withFindings(),
			"cacert":  r.cacert,
			"auth":    r.token != "",
			"topics":  object{"found": len(r.topics), "rows": r.topics},
			"nsqds":   object{"found": len(r.nsqds), "rows": r.nsqds},
			"hidden":  object{"found": len(r.hidden), "rows": r.hidden},
			"changes": r.history,
		}
	case "/lookup":
		body = object{"channels": []string{"archive", q.URL.Query().Get("topic")}, "producers": []object{}}
	default:
		http.NotFound(w, q)
		return
	}
	if r.token != "" && q.Header.Get("Authorization") != "Bearer "+r.token {
		w.WriteHeader(http.StatusUnauthorized)
		body = object{"message": "UNAUTHORIZED", "reason": "the token is unknown"}
	}
	_ = json.NewEncoder(w).Encode(body)
}

// change runs f, which modifies the replica's data, under its lock.
func (r *replica) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func TestPageOfAHealthyCluster(t *testing.T) {
	r := healthy(t)
	p := Open(t, r.URL, 1280, 900)
	p.Shows("#summary", "All is well",
		"3 of 3 voters are healthy. The cluster tolerates 1 failure. The leader is lookup2.")
	p.Shows("#members", "leader for 2 days")
	p.Shows("#topics", "clicks", "orders")
	p.Shows("#nsqds", "queue1:4150")
	p.Shows("#changes", "topic deleted", "invoices", "lookup2, 10.0.0.9:51312, ops")
	if got := p.Text("#findings"); got != "" {
		t.Errorf("findings: %q", got)
	}
	p.Click("[data-topic=orders]")
	p.Shows("#topics .detail", "archive")
	if got := p.Console(); len(got) > 0 {
		t.Errorf("console: %q", got)
	}
}

func TestPageShowsTombstones(t *testing.T) {
	r := healthy(t)
	r.hidden = []object{{"topic": "orders", "nsqd": "queue1:4150", "left_ms": 31_500}}
	p := Open(t, r.URL, 1280, 900)
	p.Shows("#registry", "Active tombstones: 1", "orders", "queue1:4150", "31 s")
	r.change(func() { r.hidden = nil })
	p.Hides("#registry", "queue1:4150")
}

// hostile is a name that an attacker could register. Unescaped, it would execute both as HTML and
// in a shell.
const hostile = `<img src=x onerror="window.hit=1"><script>window.hit=1</script>'"; touch hit; $(touch hit) -- ` +
	"\u202e\n"

func TestNamesAreEscaped(t *testing.T) {
	r := healthy(t)
	s := &r.status
	s.Name = hostile
	s.Leader = hostile
	s.Reason = hostile
	s.WaitingFor = hostile
	s.Ready = false
	s.Registry.Fingerprint = hostile
	for i := range s.Members {
		m := &s.Members[i]
		m.Name = hostile
		m.Health = hostile
		m.Version = hostile
		m.Role = "voter"
		m.Addresses.HTTP = "x:1/" + hostile
		m.ClusterTLS.Mode = hostile
	}
	s.Members[2].Alive = false
	r.topics[0]["topic"] = hostile
	n := nsqd(hostile)
	n["version"], n["topology_zone"], n["sessions"] = hostile, hostile,
		[]object{{"replica": hostile, "from": hostile, "orphan": false}}
	r.nsqds = []object{n}
	r.history[0]["kind"], r.history[0]["topic"], r.history[0]["time"], r.history[0]["caller"] = hostile,
		hostile, hostile, hostile

	p := Open(t, r.URL, 1280, 900)
	for _, list := range []string{"#summary", "#findings", "#members", "#topics", "#nsqds", "#changes"} {
		p.Shows(list, "<img src=x")
	}
	p.Click("#topics button.open")
	p.Shows("#topics .detail", "<img src=x")
	if got := p.Eval(`[document.querySelectorAll("img, main script, a[href]").length, window.hit]`); got != "0," {
		t.Errorf("injected elements and their effect: %s", got)
	}
	if got := p.Console(); len(got) > 0 {
		t.Errorf("console: %q", got)
	}
	remove := p.Eval(
		`[...document.querySelectorAll(".command code")].map(e => e.textContent).find(c => c.includes(" remove "))`)
	_, word, _ := strings.Cut(remove, " remove ")
	if want := "'" + strings.ReplaceAll(strings.NewReplacer("\u202e", "?", "\n", "?").Replace(hostile), "'", `'\''`) +
		"'"; word != want {
		t.Errorf("the command is %s, want the name as %s", remove, want)
	}
}

func TestSignIn(t *testing.T) {
	r := healthy(t)
	r.token = "rl_secret"
	p := Open(t, r.URL, 380, 700)
	p.Shows("#summary", "Sign in")
	p.Type("#token", "guess\n")
	p.Shows("#refusal", "the token is unknown")
	p.Type("#token", "rl_secret\n")
	p.Shows("#summary", "All is well")
	if got := p.Eval(
		`[localStorage.length, sessionStorage.length, document.cookie, location.href.includes("secret"),
		document.documentElement.outerHTML.includes("rl_secret")]`); got != "0,0,,false,false" {
		t.Errorf("the token was stored: %s", got)
	}
}

func TestOldDataIsMarked(t *testing.T) {
	r := healthy(t)
	p := Open(t, r.URL, 1280, 900)
	p.Shows("#summary", "All is well")
	r.CloseClientConnections()
	r.Close()
	p.Shows("#summary", "lookup1 is not responding", "s old", "Follow the links below to lookup2 and lookup3")
	p.Shows("#live", "old")
	p.Shows("#topics", "clicks") // the stale list is still shown
}

// TestNarrowPage checks that nothing overflows a phone's screen.
func TestNarrowPage(t *testing.T) {
	r := healthy(t)
	r.topics[0]["topic"] = strings.Repeat("long-name.", 6)
	r.status.Members[2].Alive = false
	r.status.Members[2].Health = "gone"
	p := Open(t, r.URL, 380, 800)
	p.Shows("#changes", "invoices")
	if got := p.Eval("document.documentElement.scrollWidth"); got != "380" {
		t.Errorf("the page is %s pixels wide, want 380", got)
	}
}
