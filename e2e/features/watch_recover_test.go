package features

import (
	"bufio"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// firstEvents returns the kinds of the events up to ready, and the id of the last one.
func firstEvents(t *testing.T, r *harness.Replica, lastID string) (kinds, id string) {
	t.Helper()
	// with a parameter that makes the ids name the cluster
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+r.HTTP+"/watch?heartbeat=10s", nil)
	if err != nil {
		t.Fatal(err)
	}
	if lastID != "" {
		req.Header.Set("Last-Event-ID", lastID)
	}
	client := harness.NewHTTPClient()
	client.Timeout = harness.Timeout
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
	r := harness.NewReplica(t, "survivor", harness.DefaultTimeouts...)
	r.Start(t)
	if err := r.Post("/topic/create?topic=kept"); err != nil {
		t.Fatal(err)
	}
	_, before := firstEvents(t, r, "")
	if kinds, _ := firstEvents(t, r, before); kinds != "ready " {
		t.Errorf("with nothing new the client is told %s", kinds)
	}
	r.Kill()
	cmd := exec.Command(harness.Programs.Raftlookupd, "recover", "-data-path", r.DataPath, "-yes")
	cmd.Env = subprocess.Environ()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("recover: %v: %s", err, out)
	}
	r.Start(t)
	if kinds, _ := firstEvents(t, r, before); kinds != "resync topic ready " {
		t.Errorf("after the recovery the client is told %s", kinds)
	}
}

// TestDiscoveryOfTheFirstRelease runs a discovery with a replica of the first release, which cannot change its
// heartbeat interval and has no limits of age.
func TestDiscoveryOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	r := harness.NewReplica(t, "old", harness.DefaultTimeouts...)
	r.Bin = harness.Release(t, harness.FirstRelease)
	r.Start(t)
	in, said := harness.Discover(t, "news", "c", r.Lookupd)
	harness.Eventually(t, harness.Timeout, func() error { _, err := followed(said); return err })
	n := harness.StartNsqdFor(t, r.Lookupd.TCP)
	if err := n.Publish("news", "one"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { _, err := in.TimeOf("one"); return err })
	harness.Sleep(t.Context(), 4*time.Second) // longer than a replica of this version may be silent
	if lost := strings.Count(said.String(), "lost a replica"); lost > 0 {
		t.Errorf("the stream was left %d times", lost)
	}
}
