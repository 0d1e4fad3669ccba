package wire

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
)

// A new replica that two clusters find at once gets the keys of one, so that only that one adds it.
// If it never does, the other may.
func TestKeysOfTwoClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPort(noListener{}, identity0{ID: "new"}, slog.New(slog.DiscardHandler))
		defer p.Wait()
		h := ServeKeys(p, func() string { return "" }, func(_ context.Context, cluster string) error {
			if cluster == "another" {
				return errors.New("it is to join ours")
			}
			return nil
		})
		for _, c := range []struct {
			after   time.Duration
			cluster string
			refusal string
		}{{0, "another", "it is to join ours"}, {0, "ours", ""},
			{0, "theirs", "cluster ours… is about to take this replica in"}, {0, "ours", ""},
			{promisedFor, "theirs", ""}} {
			time.Sleep(c.after)
			body, _ := json.Marshal(keys.First(c.cluster))
			got := httptest.NewRecorder()
			h.ServeHTTP(got, httptest.NewRequest(http.MethodPost, KeysPath, strings.NewReader(string(body))))
			if ok := got.Code == http.StatusOK; ok != (c.refusal == "") ||
				!strings.Contains(got.Body.String(), c.refusal) {
				t.Errorf("%s: %d %s", c.cluster, got.Code, got.Body)
			}
			if has := p.Keys.Get(c.cluster).Cluster == c.cluster; has != (c.refusal == "") {
				t.Errorf("it has the keys of %s: %v", c.cluster, has)
			}
		}
	})
}
