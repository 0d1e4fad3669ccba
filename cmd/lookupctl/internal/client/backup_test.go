package client

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// A replica's name is its applied index, unless it says what else the replica does.
func TestBackupComesFromTheNewestReplica(t *testing.T) {
	for hosts, want := range map[string]string{
		"1 3 2":           "3",
		"1 2 02":          "2",
		"1 current 3":     "current",
		"unready current": "current",
		"proxy current":   "current",
		"unready 1":       "1",
	} {
		all := replicas{}
		for host := range strings.FieldsSeq(hosts) {
			index, _ := strconv.ParseUint(host, 10, 64)
			all[host] = func(w http.ResponseWriter, _ *http.Request) {
				file, _ := snapfile.NewWriter(w, snapfile.Header{Index: index, TakenBy: host, Unconfirmed: index > 0})
				file.Close()
			}
		}
		all["unready"], all["proxy"] = reply(503, `{"message":"NOT_READY"}`), reply(200, "<html>")
		var from []string
		err := all.client(strings.Fields(hosts)...).DownloadBackup(t.Context(), &atomic.Int64{},
			func(body io.Reader) error {
				h, _, err := peekHeader(body)
				from = append(from, h.TakenBy)
				return err
			})
		if err != nil || !slices.Equal(from, []string{want}) {
			t.Errorf("%s: stored %q: %v", hosts, from, err)
		}
	}
}
