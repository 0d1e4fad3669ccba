package browser

import (
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/httpapi/statuspage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// lose marks a member as unreachable.
func lose(m *api.Member) { m.Alive, m.Health, m.GoneMS = false, "gone", 200_000 }

// leaderless makes the cluster leaderless for the given number of milliseconds.
func (r *replica) leaderless(ms int64) {
	r.status.Members[1].Role = "voter"
	r.status.Members[1].LedMS = 0
	r.status.Leader = ""
	r.status.LeaderlessMS = ms
}

// fillDisk makes the third replica report a full disk.
func (r *replica) fillDisk() {
	r.status.Members[2].Health = "its disk is full"
	r.says["id3"] = findings.Report{
		UptimeMS: time.Hour.Milliseconds(),
		Fault:    findings.DiskFull,
		DataPath: "/var/lib/raftlookupd",
	}
}

// faults are the conditions that the page must show, each with its level, summary and expected
// text. If PICTURES names a directory, the test saves screenshots of each there.
var faults = map[string]struct {
	make           func(r *replica)
	level, summary string
	says           []string
	health         string // the third replica's health
}{
	"down": {func(r *replica) {
		lose(&r.status.Members[2])
	}, "problem", "lookup3 is down\n\n2 of 3 voters are healthy. One more failure loses quorum. The leader is lookup2.",
		[]string{"lookup3 is down\n",
			"The cluster still works, but one more failure loses quorum. This was first seen at ",
			"Restart lookup3. With systemd:\n\nsudo systemctl restart raftlookupd\nCopy",
			"Only if lookup3 is gone for good:\n\nlookupctl --addr http://127.0.0.1:", " remove lookup3\n"},
		"gone (3 min)"},
	"two-down": {func(r *replica) {
		lose(&r.status.Members[1])
		lose(&r.status.Members[2])
		r.leaderless(200_000)
	}, "problem", "No quorum: read-only",
		[]string{"lookup2 and lookup3 are down", "without a quorum of 2 voters. Lookups still work."},
		"gone (3 min)"},
	"disk-full": {(*replica).fillDisk, "problem", "The disk on lookup3 is full",
		[]string{"The disk on lookup3 is full\n",
			"Free some space, and the replica recovers on its own. On lookup3:\n\ndf -h /var/lib/raftlookupd"},
		"its disk is full"},
	"slow-disk": {func(r *replica) { r.status.Members[2].WriteMS = 412 }, "warning", "Operational, with 1 warning",
		[]string{"The disk on lookup3 is slow: a write takes 412ms", "If another voter fails", "iostat -x 5"},
		"healthy, but see above"},
	"election": {func(r *replica) { r.leaderless(900) }, "warning", "Electing a new leader", nil, "healthy"},
	"one-address": {func(r *replica) {
		r.status.Registry.Conflicts = []api.Conflict{{
			Producer: "queue1:4150",
			Claims: []api.Claim{{
				Hostname:      "web1",
				RemoteAddress: "10.0.0.5:9",
				Replica:       "lookup1",
			}, {Hostname: "web2", RemoteAddress: "10.0.0.6:9", Replica: "lookup1"}},
		}}
	}, "warning", "Operational", []string{"web1 (from 10.0.0.5:9 to lookup1) and web2"}, "healthy"},
	"no-cluster": {func(r *replica) {
		r.status.Role = "none"
		r.status.Leader = ""
		r.status.WaitingFor = "2 of 3 replicas are there"
		r.status.Members = r.status.Members[:1]
		r.status.Members[0].Role = "none"
	}, "problem", "lookup1 has not joined a cluster", []string{"2 of 3 replicas are there", " join ADDRESS"}, ""},
}

func TestPageShowsFindings(t *testing.T) {
	r := healthy(t)
	p := Open(t, r.URL, 1060, 800)
	phone := Open(t, r.URL, 390, 800)
	phone.Dark()
	well := r.status
	for name, c := range faults {
		r.change(func() {
			r.status.Members = slices.Clone(well.Members)
			c.make(r)
		})
		p.Shows("#summary", c.summary)
		p.Shows("#findings", c.says...)
		p.Shows("#members", c.health)
		if got := p.Eval("document.body.dataset.level"); got != c.level {
			t.Errorf("%s: level %s, want %s", name, got, c.level)
		}
		phone.Shows("#summary", c.summary)
		if got := phone.Eval("document.documentElement.scrollWidth"); got != "390" {
			t.Errorf("%s: the page is %s pixels wide, want 390", name, got)
		}
		if to := os.Getenv("PICTURES"); to != "" {
			p.Picture(to + "/" + name + ".png")
			phone.Picture(to + "/" + name + "-phone.png")
		}
		r.change(func() { r.status, r.says["id3"] = well, r.says["id1"] })
		p.Shows("#summary", "All is well")
	}
	if console := p.Console(); len(console) > 0 {
		t.Errorf("console: %q", console)
	}
}

// TestCommandsReachASecuredReplica checks that suggested commands for a TLS replica include the CA
// file, and name the machine that has it.
func TestCommandsReachASecuredReplica(t *testing.T) {
	r := healthy(t)
	r.token = "rl_secret"
	r.cacert = "/etc/raftlookupd/my ca.pem"
	lose(&r.status.Members[2])
	r.status.Members[0].ClusterTLS.Until = time.Now().Add(240 * time.Hour)
	secured := httptest.NewTLSServer(statuspage.Handler(r.Config.Handler))
	t.Cleanup(secured.Close)
	p := Open(t, secured.URL, 1060, 800)
	p.Type("#token", "rl_secret\n")
	p.Shows("#findings", "export LOOKUPCTL_TOKEN_FILE=FILE",
		"Only if lookup3 is gone for good, on lookup1:\n\nlookupctl --addr "+secured.URL+
			" --cacert '/etc/raftlookupd/my ca.pem' remove lookup3\n",
		"holds the CA's key:\n\nlookupctl tls renew\n")
	p.Click("#findings article:last-child button")
	if got := p.Eval("getSelection().toString()"); got != "lookupctl tls renew" {
		t.Errorf("copied %q", got)
	}
}
