package simulation_test

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// tokenEntry returns an entry of the auth file for a token that is also the entry's name.
func tokenEntry(token, may string) string {
	return fmt.Sprintf("[[entry]]\nname = '%s'\ntoken_sha256 = '%x'\nmay = ['%s']\n",
		token, sha256.Sum256([]byte(token)), may)
}

// baseEntries lets the token "app" read the topics of startWithFiles.
func baseEntries() string {
	return tokenEntry("operator", "read, write, admin") + tokenEntry("app", "read") + "topics = ['orders', 'other']\n"
}

// startWithFiles starts a replica with an auth file and a networks file, and an nsqd with two topics.
// The auth file also lists the token "old".
func startWithFiles(w *simulation.World) (r *simulation.Replica, authFile, networksFile string) {
	dir := w.TempDir()
	authFile, networksFile = filepath.Join(dir, "auth.toml"), filepath.Join(dir, "networks.toml")
	w.Must(os.WriteFile(authFile, []byte(baseEntries()+tokenEntry("old", "read")), 0o600))
	w.Must(os.WriteFile(networksFile, []byte("['10.0.0.0/8'.addresses]\nunused = 'none'\n"), 0o600))
	c := w.AddCluster("r", 1, "-auth-file="+authFile, "-cluster-tls=off", "-networks-file="+networksFile)
	r = c[0]
	r.Token = "operator"
	w.Must(r.Start())
	w.Await("the cluster forms", c.Healthy)
	startNsqdWithOrders(w, "a", r.TCPAddress()).Create("other", "")
	time.Sleep(time.Second)
	return r, authFile, networksFile
}

func TestStreamIgnoresEditsThatDoNotConcernIt(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		r, authFile, networksFile := startWithFiles(w)
		request, err := http.NewRequestWithContext(w.Context(), http.MethodGet,
			"http://"+r.HTTPAddress()+"/watch?heartbeat=1s&access_token=app", nil)
		w.Must(err)
		transport := &http.Transport{DialContext: w.AddMachine("app").NewProcess().DialContext}
		response, err := transport.RoundTrip(request)
		w.Must(err)
		var events, heartbeats atomic.Int32
		w.Go(func(context.Context) {
			defer func() { _ = response.Body.Close() }()
			for lines := bufio.NewScanner(response.Body); lines.Scan(); {
				switch line := lines.Text(); {
				case strings.HasPrefix(line, "event: "):
					events.Add(1)
				case line == ": heartbeat":
					heartbeats.Add(1)
				}
			}
		})
		time.Sleep(time.Second)
		if n := events.Swap(0); n != 3 {
			w.Errorf("the stream begins with %d events", n)
		}
		for _, edit := range []struct{ what, path, text string }{
			{"a comment in the auth file", authFile, "# A comment.\n"},
			{"another client's token", authFile, tokenEntry("ci", "read")},
			{"a comment in the networks file", networksFile, "# A comment.\n"},
			{"another network", networksFile, "['192.0.2.0/24'.addresses]\na = 'far'\n"},
		} {
			old, err := os.ReadFile(edit.path)
			w.Must(err)
			w.Must(os.WriteFile(edit.path, append(old, edit.text...), 0o600))
			time.Sleep(10 * time.Second)
			if n := events.Swap(0); n > 0 {
				w.Errorf("%s causes %d events", edit.what, n)
			}
			if heartbeats.Swap(0) < 9 {
				w.Errorf("%s ends the stream", edit.what)
			}
		}
	})
}

// The client has already switched to its new token, but its long poll began with the old one.
func TestLongPollSurvivesTheRotationOfItsToken(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		r, authFile, _ := startWithFiles(w)
		client := w.NewClient(w.Operator, r)
		client.Token = "old"
		first, err := client.Get("/lookup?topic=orders")
		w.Must(err)
		w.Go(func(context.Context) {
			time.Sleep(time.Second)
			w.Must(os.WriteFile(authFile, []byte(baseEntries()), 0o600))
		})
		if _, err := client.Get(fmt.Sprintf("/lookup?topic=orders&wait=20s&index=%d", first.Index())); err != nil {
			w.Errorf("the long poll fails: %v", err)
		}
		next, err := client.Do(w.Context(), http.MethodGet, "/lookup?topic=orders", nil)
		w.Must(err)
		if next.Code != http.StatusUnauthorized {
			w.Errorf("the next request with the old token gets %d", next.Code)
		}
	})
}
