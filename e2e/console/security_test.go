package console

import (
	"crypto/sha256"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// hostile would execute both as HTML and in a shell if it were not escaped, and would break a URL.
const hostile = `<img src=x onerror="window.hit=1"><script>window.hit=1</script>'"; $(touch hit) #?/%&` + "\u202e"

func TestNamesStayText(t *testing.T) {
	r := newReplica(t)
	longTopic := strings.Repeat("long_", 10) + "#ephemeral"
	r.ConnectAs(fsm.ProducerInfo{
		RemoteAddress:    hostile,
		Hostname:         hostile,
		BroadcastAddress: hostile,
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          hostile,
		TopologyZone:     hostile,
	}, longTopic+" "+longTopic)
	r.Request(hostile, fsm.Drain(hostile+":4151", hostile))
	r.Request(hostile, fsm.Tombstone(longTopic, hostile+":4151"))
	r.setFault(func(f *findings.Facts) {
		f.Status.Name = hostile
		for i := range f.Status.Members {
			m := &f.Status.Members[i]
			m.Name = hostile
			m.Version = hostile
			m.Addresses.HTTP = "x:1/" + hostile
		}
		lose(&f.Status.Members[2])
		f.Status.Members[2].Health = api.Health(hostile)
	})
	r.serve(t, nil)

	p := browser.Open(t, r.url, 380, 800)
	check := func(selectors ...string) {
		t.Helper()
		for _, selector := range selectors {
			p.Shows(selector, "<img src=x")
		}
		injected := p.Eval(`[document.querySelectorAll("img, body script, a:not([href^='#/'])").length, window.hit]`)
		if injected != "0," {
			t.Errorf("%s: injected elements and their effect: %s", selectors, injected)
		}
		p.Await("document.documentElement.scrollWidth == innerWidth")
	}
	check("#source", "#findings", "#replicas", "#events")
	_, name, _ := strings.Cut(p.Eval(`document.querySelector(".destructive code").textContent`), " remove ")
	if want := diag.Quote(hostile); name != want {
		t.Errorf("the command names the replica as %s, want %s", name, want)
	}
	p.Click("#nav a", "nsqds")
	check("#nsqds")
	p.Click("#nsqds a", "<img")
	check("#view h1", ".facts", "#verdict", "#topics", "#connections")
	p.Click("#topics a", longTopic)
	check("#nsqds", "#history")
	p.Click("#nav a", "History")
	check("#history table")
	p.Press("/<img src=x")
	check("#view h1", "#nsqds")
	wantNoErrors(t, p)
}

// authFile has the token "rl_all", and "rl_team", which may read only the topics team-*.
func authFile(t *testing.T) *auth.File {
	t.Helper()
	entry := func(name string) string {
		sum := sha256.Sum256([]byte("rl_" + name))
		return fmt.Sprintf("[[entry]]\nname = %q\ntoken_sha256 = \"%x\"\nmay = [\"read\"]\n", name, sum)
	}
	path := filepath.Join(t.TempDir(), "auth.toml")
	if err := os.WriteFile(path, []byte(entry("all")+entry("team")+`topics = ["team-*"]`), 0o600); err != nil {
		t.Fatal(err)
	}
	rules, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func TestAuthFile(t *testing.T) {
	r := newReplica(t)
	r.Connect("queue1", "team-orders")
	r.Connect("vault", "payroll")
	r.setFault(func(f *findings.Facts) { lose(&f.Status.Members[2]) })
	r.serve(t, authFile(t))
	r.server.CAFile.Store(new("/etc/raftlookupd/my ca.pem"))
	backend, _ := url.Parse(r.url)
	secured := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(backend))
	t.Cleanup(secured.Close)

	p := browser.Open(t, secured.URL+"/#/search", 1366, 768)
	p.Shows("#signin", "Sign in")
	p.Press("guess" + kb.Enter)
	p.Shows("#refusal", "token")
	p.Press("rl_team" + kb.Enter)
	p.Shows("#view", "team-orders", "queue1:4150")
	p.Hides("#view", "payroll", "vault")

	p.Visit("#/topics/payroll")
	p.Shows("#refusal", "not allowed to read topic payroll")
	p.Press("rl_all" + kb.Enter)
	p.Shows("#nsqds", "vault:4150")
	p.Shows("#queues", "billing")
	stored := p.Eval(`[localStorage.length, sessionStorage.length, document.cookie,
		(location.href + document.documentElement.outerHTML).includes("rl_all")]`)
	if stored != "0,1,,false" {
		t.Errorf("the token must be only in the session storage: %s", stored)
	}
	p.Reload()
	p.Shows("#nsqds", "vault:4150")

	// Suggested commands include what lookupctl needs in order to reach this replica.
	p.Click("#banner a", "Details")
	p.Shows("#findings", "sudo systemctl restart raftlookupd")
	p.Hides("#findings", "token")
	p.Click(".destructive > summary", "")
	p.Shows("#findings", "export LOOKUPCTL_TOKEN_FILE=FILE", "on lookup1, which has the CA file")
	p.Click(".destructive button", "Copy")
	want := "lookupctl --addr " + secured.URL + " --cacert '/etc/raftlookupd/my ca.pem' remove lookup3"
	if got := p.Eval("getSelection().toString()"); got != want {
		t.Errorf("copied %q, want %q", got, want)
	}

	p.Click("#signout", "Sign out")
	p.Shows("#signin", "Sign in")
	p.Reload()
	p.Shows("#signin", "Sign in")
}
