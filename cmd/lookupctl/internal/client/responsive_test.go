package client

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// delayed plays servers whose names give the delay of each response, and the status of that to a probe.
type delayed struct {
	mu       sync.Mutex
	requests []string
}

func (d *delayed) RoundTrip(r *http.Request) (*http.Response, error) {
	d.mu.Lock()
	d.requests = append(d.requests, r.Method+" "+r.Host)
	d.mu.Unlock()
	delay, status, _ := strings.Cut(r.Host, "-")
	if wait, _ := time.ParseDuration(delay); !await.Sleep(r.Context(), wait) {
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	if r.Method == http.MethodHead {
		w.Code, _ = strconv.Atoi(status)
	}
	return w.Result(), nil
}

func TestOnlyAReplicaOvertakesASlowAddress(t *testing.T) {
	for hosts, want := range map[string]string{
		"199ms-405 0s-405":      "199ms-405",
		"100ms-404 0s-405":      "100ms-404",
		"1s-405 0s-405":         "0s-405",
		"1s-405 0s-404":         "1s-405",
		"1s-405 0s-502":         "1s-405",
		"1h-405 2h-405 1ms-401": "1ms-401",
		"5s-405 4s-405":         "5s-405",
	} {
		synctest.Test(t, func(t *testing.T) {
			c, servers := replicas{}.client(strings.Fields(hosts)...), &delayed{}
			c.HTTP.Transport = servers
			if err := c.Do(t.Context(), http.MethodPost, "/cluster/transfer", nil, nil); err != nil {
				t.Fatal(err)
			}
			// The second write needs no probe.
			_ = c.Do(t.Context(), http.MethodPost, "/cluster/transfer", nil, nil)
			writes := servers.requests[slices.IndexFunc(servers.requests, func(r string) bool { return r[0] == 'P' }):]
			if !slices.Equal(writes, []string{"POST " + want, "POST " + want}) {
				t.Errorf("%s: %q", hosts, servers.requests)
			}
		})
	}
}
