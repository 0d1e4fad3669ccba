package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// A newcomer that two clusters discover simultaneously accepts the keys of only one, so only that one can
// add it. The reservation expires if that cluster never does.
func TestKeysOfTwoClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(keys.Store)
		p := startPort(t, simnet.New(1).Add("new", "10.0.0.1"), port.Peer{ID: "new"}, peers.NewTable(), store)
		h := ServeKeys(p, store, func() string { return "" }, func(_ context.Context, cluster string) error {
			if cluster == "another" {
				return errors.New("it is to join ours")
			}
			return nil
		})
		for _, c := range []struct {
			after     time.Duration
			cluster   string
			rejection string
		}{
			{0, "another", "it is to join ours"},
			{0, "ours", ""},
			{0, "theirs", "cluster ours… is about to add this replica"},
			{0, "ours", ""},
			{reservationTime, "theirs", ""},
		} {
			time.Sleep(c.after)
			body, _ := json.Marshal(keys.First(c.cluster))
			got := httptest.NewRecorder()
			h.ServeHTTP(got, httptest.NewRequest(http.MethodPost, KeysPath, strings.NewReader(string(body))))
			if ok := got.Code == http.StatusOK; ok != (c.rejection == "") ||
				!strings.Contains(got.Body.String(), c.rejection) {
				t.Errorf("%s: %d %s", c.cluster, got.Code, got.Body)
			}
			if has := store.Get(c.cluster).Cluster == c.cluster; has != (c.rejection == "") {
				t.Errorf("keys of %s stored: %v", c.cluster, has)
			}
		}
	})
}

func TestWhoMayReadAndReplaceAMembersKeys(t *testing.T) {
	anyone, member := port.Remote{ID: "a"}, port.Remote{ID: "a", Authenticated: true}
	certified := port.Remote{ID: "a", Encrypted: true}
	keysOf := func(cluster string, step uint64) *keys.Keys {
		k := keys.First(cluster)
		k.Step = step
		return &k
	}
	older, newer := keysOf("c", 4), keysOf("c", 6)
	for name, c := range map[string]struct {
		from          port.Remote
		sends         *keys.Keys // nil for a GET
		leader        string
		gossip        bool
		stored, shown bool
	}{
		"the leader":                 {from: member, sends: newer, leader: "a", stored: true},
		"a member, with no leader":   {from: member, sends: newer, stored: true},
		"a certificate":              {from: certified, sends: newer, leader: "a", stored: true},
		"a deposed leader":           {from: member, sends: newer, leader: "b"},
		"a deposed leader, with TLS": {from: certified, sends: newer, leader: "b"},
		"only the leader's ID":       {from: anyone, sends: newer, leader: "a"},
		"anyone, with no leader":     {from: anyone, sends: newer},
		"another cluster":            {from: certified, sends: keysOf("d", 6)},
		"no keys":                    {from: member, sends: &keys.Keys{Cluster: "c", Step: 6}},
		"older keys":                 {from: member, sends: older, leader: "a", shown: true},
		"older keys from anyone":     {from: anyone, sends: older},
		"gossip keys without TLS":    {from: member, sends: older, gossip: true},
		"anyone asks":                {from: anyone},
		"a member asks without TLS":  {from: member},
		"a certificate asks":         {from: certified, gossip: true, shown: true},
	} {
		own := *keysOf("c", 5)
		own.Required = true
		if c.gossip {
			own.Gossip = own.Gossip.With(keys.New())
		}
		s := &keyServer{keys: new(keys.Store), self: local{ID: "me", Cluster: "c"}.Self}
		s.leader = func() string { return c.leader }
		s.keys.Update(func(keys.Keys) (keys.Keys, error) { return own, nil })
		handle, method := s.receive, http.MethodPost
		if c.sends == nil {
			handle, method = s.serve, http.MethodGet
		}
		body, _ := json.Marshal(c.sends)
		w, ctx := httptest.NewRecorder(), context.WithValue(t.Context(), callerKey{}, c.from)
		handle(w, httptest.NewRequestWithContext(ctx, method, KeysPath, bytes.NewReader(body)))
		stored, shown := !s.keys.Get("c").Equal(own), strings.Contains(w.Body.String(), `"members"`)
		if stored != c.stored || shown != c.shown {
			t.Errorf("%s: stored %t, shown %t, status %d", name, stored, shown, w.Code)
		}
	}
}

func TestNoGossipKeysAreExchangedWithoutTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, table := simnet.New(1), peers.NewTable()
		from := startPort(t, n.Add("a", "10.0.0.1"), port.Peer{ID: "a", Cluster: "c"}, table, new(keys.Store))
		to := startPort(t, n.Add("b", "10.0.0.2"), port.Peer{ID: "b"}, peers.NewTable(), new(keys.Store))
		to.Serve(port.Handlers{Call: func(c net.Conn, _ port.Peer) { _ = c.Close() }})
		table.AddAddress("b", to.Addr().String())
		client := NewClient(from, table)
		defer client.Close()
		k := keys.First("c")
		k.Gossip = k.Gossip.With(keys.New())
		if _, err := client.GiveKeys(t.Context(), "b", k); !errors.Is(err, keys.ErrPlain) {
			t.Errorf("GiveKeys: %v", err)
		}
		if _, _, err := client.AskKeys(t.Context(), to.Addr().String()); !errors.Is(err, keys.ErrPlain) {
			t.Errorf("AskKeys: %v", err)
		}
	})
}

func TestKeyExchangeEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, silent := net.Pipe()
		defer time.AfterFunc(time.Hour, func() { _ = silent.Close() }).Stop()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := exchange(ctx, near, http.MethodGet, nil); err == nil || time.Since(began) != time.Second {
			t.Errorf("got %v after %s, want an error after 1s", err, time.Since(began))
		}
	})
}
