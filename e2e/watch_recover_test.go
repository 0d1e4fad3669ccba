package e2e

import (
	"bufio"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// firstEvents returns the kinds of the events up to ready, and the id of the last one.
func (r *replica) firstEvents(t *testing.T, lastID string) (kinds, id string) {
	t.Helper()
	// with a parameter that makes the ids name the cluster
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+r.http+"/watch?heartbeat=10s", nil)
	if err != nil {
		t.Fatal(err)
	}
	if lastID != "" {
		req.Header.Set("Last-Event-ID", lastID)
	}
	client := newHTTPClient()
	client.Timeout = patience
	defer client.CloseIdleConnections()
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), ": ")
		switch name {
		case "id":
			id = value
		case "event":
			if kinds += value + " "; value == "ready" {
				return kinds, id
			}
		}
	}
	t.Fatalf("the stream ends after %q", kinds)
	return "", ""
}

// TestWatchAfterARecovery holds that a client with an event id from before a recovery gets a resync, because it may
// know lost topics.
func TestWatchAfterARecovery(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "survivor", defaultTimes...)
	r.start(t)
	if err := r.post("/topic/create?topic=kept"); err != nil {
		t.Fatal(err)
	}
	_, before := r.firstEvents(t, "")
	if kinds, _ := r.firstEvents(t, before); kinds != "ready " {
		t.Errorf("with nothing new the client is told %s", kinds)
	}
	r.Kill()
	cmd := exec.Command(programs.raftlookupd, "recover", "-data-path", r.data, "-yes")
	cmd.Env = subprocess.Environ()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("recover: %v: %s", err, out)
	}
	r.start(t)
	if kinds, _ := r.firstEvents(t, before); kinds != "resync topic ready " {
		t.Errorf("after the recovery the client is told %s", kinds)
	}
}

// TestDiscoveryOfTheFirstRelease runs a discovery with a replica of the first release, which cannot change its
// heartbeat interval and has no limits of age.
func TestDiscoveryOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "old", defaultTimes...)
	r.bin = release(t, firstRelease)
	r.start(t)
	in, said := discover(t, "news", "c", r.lookupd)
	eventually(t, patience, func() error { _, err := followed(said); return err })
	n := startNsqdFor(t, r.lookupd.tcp)
	if err := n.publish("news", "one"); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error { _, err := in.of("one"); return err })
	wait(t.Context(), 4*time.Second) // longer than a replica of this version may be silent
	if lost := strings.Count(said.String(), "lost a replica"); lost > 0 {
		t.Errorf("the stream was left %d times", lost)
	}
}
