package port

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// Once every server has the keys, both sides of a connection must prove that they hold one.
func TestAuthentication(t *testing.T) {
	optional, other, none := newKeys(false), newKeys(false), keys.Keys{Cluster: "c"}
	required := optional
	required.Required = true
	rotating := required
	rotating.Members = required.Members.With(other.Members.Keys[0])
	for name, c := range map[string]struct {
		dialer, accepter keys.Keys
		ok               bool
	}{
		"same key":                            {required, required, true},
		"dialer has none":                     {none, required, false},
		"accepter has none":                   {required, none, false},
		"dialer has another":                  {other, required, false},
		"accepter has another":                {required, other, false},
		"dialer has none, not yet required":   {none, optional, true},
		"accepter has none, not yet required": {optional, none, true},
		"accepter is ahead in a rotation":     {required, rotating, true},
		"dialer is ahead in a rotation":       {rotating, required, true},
	} {
		simulateCase(t, name, func(t *testing.T, n *testNetwork) {
			from := n.start(replica{id: "a", cluster: "c", keys: c.dialer})
			to := n.start(replica{id: "b", cluster: "c", keys: c.accepter})
			for _, kind := range []byte{KindRaft, KindJournal, KindCall} {
				conn, err := from.dial(kind, to)
				if err == nil {
					err = echoes(conn)
				}
				if (err == nil) != c.ok || (err != nil && !strings.Contains(err.Error(), "does not prove")) {
					t.Errorf("kind %c: got error %v", kind, err)
				}
			}
		})
	}
}

// A healthy replica can be rejected too, so a rejection alone must not lead to a reset.
func TestRejectionsAdviseDoctorBeforeAReset(t *testing.T) {
	for _, text := range []string{ErrUnauthenticated.Error(), noKeysText, errKeysDiffer.Error()} {
		beforeReset, _, _ := strings.Cut(text, "stop ")
		if !strings.Contains(beforeReset, "if the error persists, run lookupctl doctor") {
			t.Errorf("doctor does not come first in %q", text)
		}
	}
}

// Without the keys, a certificate is good only for the calls that fetch them. The test asks each side
// directly, because in a handshake either side's refusal would hide that the other accepts.
func TestTrustWithoutASignature(t *testing.T) {
	for name, c := range map[string]struct {
		cluster             string
		isServer, encrypted bool
		call                trust
	}{
		"a server":                        {"c", true, false, unauthorized},
		"a server with a certificate":     {"c", true, true, trusted},
		"a removed member":                {"c", false, false, unauthorized},
		"a server that claims no cluster": {"", true, false, unauthorized},
		"a newcomer":                      {"", false, false, stranger},
		"a newcomer with a certificate":   {"", false, true, stranger},
	} {
		simulateCase(t, name, func(t *testing.T, n *testNetwork) {
			p := n.start(replica{id: "a", cluster: "c", keys: newKeys(true), noServers: !c.isServer})
			levels := map[byte]trust{KindCall: c.call, KindRaft: unauthorized, KindJournal: unauthorized}
			for kind, want := range levels {
				if got := p.trustOf(Peer{"b", c.cluster}, kind, c.encrypted, false); got != want {
					t.Errorf("kind %c: got level %d, want %d", kind, got, want)
				}
			}
			if p.Trusts(Remote{ID: "b", Encrypted: c.encrypted}) {
				t.Error("it may act as a member")
			}
		})
	}
}

// Both sides contribute a fresh challenge to what they sign, so that no signature can be replayed.
func TestChallengesAreFresh(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		from, to := n.start(replica{id: "a", cluster: "c"}), n.start(replica{id: "b", cluster: "c"})
		seen := make(map[string]bool)
		for range 2 {
			c, err := from.connect(t.Context(), "b", to.address, false)
			if err != nil {
				t.Fatal(err)
			}
			other, _ := from.beginHandshake(c, KindRaft, "b")
			seen[other.claim.dialerChallenge], seen[other.claim.accepterChallenge] = true, true
		}
		if len(seen) != 4 {
			t.Errorf("the challenges of two handshakes are %v", seen)
		}
	})
}

// A signature is valid for only one connection, one direction and one pair of replicas.
func TestClaimIsUnique(t *testing.T) {
	claims := []claim{
		{'R', "c", "a", "b", "x", "y"},
		{'J', "c", "a", "b", "x", "y"},
		{'R', "d", "a", "b", "x", "y"},
		{'R', "c", "b", "a", "x", "y"},
		{'R', "c", "a", "b", "y", "x"},
		{'R', "c", "a", "b", "x", "z"},
		{'R', "c", "a", "b", "z", "y"},
		{'R', "c", "z", "b", "x", "y"},
		{'R', "c", "a", "z", "x", "y"},
	}
	seen := make(map[string]bool)
	for _, c := range claims {
		for _, side := range []string{byDialer, byAccepter} {
			seen[strings.Join(c.signedBy(side), "\x00")] = true
		}
	}
	if len(seen) != 2*len(claims) {
		t.Errorf("got %d distinct strings for %d claims", len(seen), len(claims))
	}
}

func TestUnauthenticatedConnectionsCloseOnceKeysAreRequired(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		k := newKeys(false)
		to := n.start(replica{id: "a", cluster: "c", keys: k})
		c := n.start(replica{id: "b", cluster: "c"}).mustDial(t, KindRaft, to)
		to.DropUnauthenticated()
		if err := echoes(c); err != nil {
			t.Errorf("the connection was closed before every server had the keys: %v", err)
		}
		k.Required = true
		setKeys(t, to.Keys, k)
		if echoes(c) == nil {
			t.Error("the unauthenticated connection is still open")
		}
	})
}

// A connection stays open through a rotation until the key that authenticated it is retired, even if
// the other side has missed the rotation.
func TestConnectionsCloseWithTheirKey(t *testing.T) {
	for _, side := range []string{"dialer", "accepter"} {
		simulateCase(t, side, func(t *testing.T, n *testNetwork) {
			k := newKeys(true)
			from := n.start(replica{id: "a", cluster: "c", keys: k})
			to := n.start(replica{id: "b", cluster: "c", keys: k})
			rotating := map[string]*testPort{"dialer": from, "accepter": to}[side]
			c := from.mustDial(t, KindRaft, to)
			for k = k.Rotated(); k.Rotating(); k, _ = k.Next() {
				setKeys(t, rotating.Keys, k)
				time.Sleep(HandshakeTimeout) // A revoked connection would have closed by now.
				if err := echoes(c); err != nil {
					t.Fatalf("the connection was closed while its key was valid: %v", err)
				}
			}
			setKeys(t, rotating.Keys, k)
			if side == "dialer" {
				time.Sleep(HandshakeTimeout) // It tries to replace the connection first.
			}
			if echoes(c) == nil {
				t.Error("the connection has outlived its key")
			}
		})
	}
}

// Once keys are required, a newcomer's Hello is not recorded in the peer table. An impostor could
// otherwise lock a real replica out by claiming its ID with a high start number.
func TestStrangersLeaveNoRecord(t *testing.T) {
	for _, required := range []bool{false, true} {
		simulate(t, func(t *testing.T, n *testNetwork) {
			to := n.start(replica{id: "a", cluster: "c", keys: newKeys(required), noServers: true})
			from := n.start(replica{id: "r1", starts: storage.Starts{Count: 1000, Nonces: []uint32{1}}})
			from.mustDial(t, KindCall, to)
			if known := to.Peers.Get("r1"); (known.Start.Number > 0) == required {
				t.Errorf("required %v: got record %+v", required, known)
			}
		})
	}
}

// A newcomer may hold keys that have since been rotated. It accepts calls without authentication so that
// it can receive the current keys, but it does not accept Raft.
func TestNewcomerWithOutdatedKeys(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		newcomer := n.start(replica{id: "a", keys: newKeys(true)})
		leader := n.start(replica{id: "b", cluster: "c", keys: newKeys(true), noServers: true})
		for kind, ok := range map[byte]bool{KindCall: true, KindRaft: false} {
			if _, err := leader.dial(kind, newcomer); (err == nil) != ok {
				t.Errorf("kind %c: got error %v", kind, err)
			}
		}
	})
}
