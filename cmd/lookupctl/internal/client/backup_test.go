package client

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// Each replica's name is its applied index, and it answers a linearizable read with the given status.
func TestBackupComesFromTheNewestReplica(t *testing.T) {
	for _, c := range []struct {
		hosts, want string
		status      int
	}{
		{"1 3 2", "3", http.StatusServiceUnavailable},
		{"1 2 02", "2", http.StatusServiceUnavailable},
		{"1 3 2", "3", http.StatusForbidden},
		{"1 2 02", "2", http.StatusForbidden},
		{"1 current 3", "current", http.StatusServiceUnavailable},
		{"1 current 3", "current", http.StatusNotFound}, // from a proxy
	} {
		all := replicas{}
		for host := range strings.FieldsSeq(c.hosts) {
			var index uint64
			fmt.Sscanf(host, "%d", &index)
			all[host] = func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == SnapshotPath:
					h := snapfile.Header{Index: index, TakenBy: host, Unconfirmed: true, CurrentAt: time.Now()}
					file, _ := snapfile.NewWriter(w, h)
					file.Close()
				case r.URL.Path == StatusPath:
					fmt.Fprintf(w, `{"id":"1","applied_index":%d,"last_contact_ms":0}`, index)
				case host != "current":
					w.WriteHeader(c.status)
				}
			}
		}
		var from string
		confirmed, currentAt, err := all.client(strings.Fields(c.hosts)...).DownloadBackup(t.Context(), &atomic.Int64{},
			func(body io.Reader) error {
				h, _ := peekHeader(body)
				from = h.TakenBy
				return nil
			})
		if err != nil || from != c.want || confirmed != (from == "current") || confirmed != currentAt.IsZero() {
			t.Errorf("%+v: from %s, confirmed %t, current at %v: %v", c, from, confirmed, currentAt, err)
		}
	}
}

// The token may not read, so only the snapshot's header can tell. The first of two replicas counts.
func TestBackupIsConfirmedByItsHeader(t *testing.T) {
	snapshot := func(h snapfile.Header) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != SnapshotPath {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			file, _ := snapfile.NewWriter(w, h)
			file.Close()
		}
	}
	all := replicas{
		"current":     snapshot(snapfile.Header{CurrentAt: time.Now()}),
		"stale":       snapshot(snapfile.Header{CurrentAt: time.Now(), Unconfirmed: true}),
		"unspecified": snapshot(snapfile.Header{}),
		// It confirms the read, but the download fails over.
		"vanishing": func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == SnapshotPath {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		},
	}
	for first := range all {
		confirmed, _, err := all.client(first, "stale").DownloadBackup(t.Context(), &atomic.Int64{},
			func(io.Reader) error { return nil })
		if err != nil || confirmed != (first == "current") {
			t.Errorf("%s: confirmed %t, %v", first, confirmed, err)
		}
	}
}
