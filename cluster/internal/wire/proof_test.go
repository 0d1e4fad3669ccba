package wire

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// withKeys returns the port of a replica whose cluster has the given keys. It listens on loopback until the test ends.
func withKeys(t *testing.T, id string, k keys.Keys) *Port {
	t.Helper()
	p := NewPort(listenTCP(t), identity0{id, k.Cluster}, slog.New(slog.DiscardHandler))
	if err := p.Keys.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []byte{KindRaft, KindJournal, KindCall} {
		p.Handle[kind] = func(c net.Conn, _ Peer) { _, _ = io.Copy(c, c) }
	}
	close(p.Begun)
	p.Serve()
	t.Cleanup(func() { p.HangUp(); p.Drop(); p.Wait() })
	return p
}

// Both sides of a connection have to prove that they are part of the cluster, as soon as every server can.
func TestProof(t *testing.T) {
	some := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New())}
	demanding := func(k keys.Keys) keys.Keys { k.Required = true; return k }
	other := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New())}
	two := some
	two.Members = some.Members.With(other.Members.Keys[0])
	none := keys.Keys{Cluster: "c"}
	for name, c := range map[string]struct {
		dials, accepts keys.Keys
		ok             bool
	}{
		"both have it":                          {demanding(some), demanding(some), true},
		"the dialer has none":                   {none, demanding(some), false},
		"the accepter has none":                 {demanding(some), none, false},
		"the dialer has another":                {other, demanding(some), false},
		"the accepter has another":              {demanding(some), other, false},
		"not every server has keys yet":         {none, some, true},
		"not every server has keys yet, turned": {some, none, true},
		"they are being replaced":               {demanding(some), demanding(two), true},
		"they are being replaced, turned":       {demanding(two), demanding(some), true},
	} {
		t.Run(name, func(t *testing.T) {
			dials, accepts := withKeys(t, "dials", c.dials), withKeys(t, "accepts", c.accepts)
			for _, kind := range []byte{KindRaft, KindJournal, KindCall} {
				conn, err := dials.Dial(t.Context(), kind, "accepts", accepts.Listener.Addr().String())
				if err == nil {
					_, err = conn.Write([]byte("x"))
					_, echoed := io.ReadFull(conn, make([]byte, 1))
					_ = conn.Close()
					err = errors.Join(err, echoed)
				}
				if (err == nil) != c.ok || err != nil && !strings.Contains(err.Error(), "does not prove") {
					t.Errorf("kind %c: %v", kind, err)
				}
			}
		})
	}
}

// A signature counts for one connection, one direction and one pair of replicas.
func TestClaimIsUnique(t *testing.T) {
	claims := []claim{{'R', "c", "a", "b", "x", "y"}, {'J', "c", "a", "b", "x", "y"},
		{'R', "d", "a", "b", "x", "y"}, {'R', "c", "b", "a", "x", "y"},
		{'R', "c", "a", "b", "y", "x"}, {'R', "c", "a", "b", "x", "z"}}
	seen := make(map[string]bool)
	for _, c := range claims {
		for _, side := range []string{byDialer, byAccepter} {
			seen[strings.Join(c.by(side), "\x00")] = true
		}
	}
	if len(seen) != 2*len(claims) {
		t.Errorf("%d texts for %d claims", len(seen), len(claims))
	}
}

// claimant claims to be r1, without a cluster, and with a far too high start number.
type claimant struct{ identity0 }

func (s claimant) IsServer(string) bool { return false }

func (s claimant) Hello() peers.Hello {
	return peers.Hello{
		Replica: peers.Replica{Name: s.ID},
		Starts:  storage.Starts{Count: 1000, Nonces: []uint32{1}},
		Address: "192.0.2.1:4162",
	}
}

// newcomers is a replica that knows no server but itself.
type newcomers struct{ identity0 }

func (newcomers) IsServer(string) bool { return false }

// What a newcomer says of itself is not remembered once the cluster has keys, because any program can say it.
func TestStrangersLeaveNoRecord(t *testing.T) {
	k := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New())}
	for _, required := range []bool{false, true} {
		k.Required = required
		accepts := withKeys(t, "accepts", k)
		accepts.self = newcomers{identity0{"accepts", "c"}}
		dials := NewPort(noListener{}, claimant{identity0{ID: "r1"}}, slog.New(slog.DiscardHandler))
		c, err := dials.Dial(t.Context(), KindCall, "accepts", accepts.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = c.Close()
		dials.Wait()
		if known := accepts.Book.Get("r1"); (known.Start.Number > 0) == required {
			t.Errorf("required %v: %+v", required, known)
		}
	}
}

// A replica without a cluster may have keys that were replaced since. It is called without a proof, so that it can get
// the newest keys.
func TestNewcomerWithOldKeys(t *testing.T) {
	k := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New()), Required: true}
	newest := k
	newest.Members = keys.Ring{}.With(keys.New())
	accepts, dials := withKeys(t, "accepts", k), withKeys(t, "dials", newest)
	accepts.self, dials.self = identity0{ID: "accepts"}, newcomers{identity0{"dials", "c"}}
	for kind, ok := range map[byte]bool{KindCall: true, KindRaft: false} {
		c, err := dials.Dial(t.Context(), kind, "accepts", accepts.Listener.Addr().String())
		if err == nil {
			_ = c.Close()
		}
		if (err == nil) != ok {
			t.Errorf("kind %c: %v", kind, err)
		}
	}
}
