package port

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// A replica on an outdated copy of its data path is told to exit, whichever side dials.
func TestOutdatedDataPathIsRejected(t *testing.T) {
	for name, copyDials := range map[string]bool{"the copy dials": true, "the member dials": false} {
		simulateCase(t, name, func(t *testing.T, n *testNetwork) {
			k, older := newKeys(true), storage.Starts{}.Next()
			member := n.start(replica{id: "member", cluster: "c", keys: k})
			copied := n.start(replica{id: "copied", cluster: "c", keys: k, starts: older})
			member.Peers.Update("copied", func(r *peers.Record) { r.Start = older.Next().NewestStart() })
			from, to := member, copied
			if copyDials {
				from, to = copied, member
			}
			if _, err := from.dial(KindRaft, to); !errors.As(err, new(*historyError)) {
				t.Errorf("got error %v, want a historyError", err)
			}
			select {
			case <-copied.rejections:
			case <-time.After(time.Second):
				t.Error("DataRejected was not called")
			}
			if !copied.IsClosed() {
				t.Error("the copy's port is still open")
			}
		})
	}
}

// A rejection of the data path counts only if it comes from a trusted member of the same cluster.
func TestWhoMayRejectADataPath(t *testing.T) {
	for name, c := range map[string]struct {
		own, from string
		level     trust
		counts    bool
	}{
		"a member":                 {"c", "c", authenticated, true},
		"before keys are required": {"c", "c", trusted, true},
		"unauthorized":             {"c", "c", unauthorized, false},
		"a stranger":               {"c", "c", stranger, false},
		"another cluster":          {"c", "d", authenticated, false},
		"between newcomers":        {"", "", trusted, false},
		"to a newcomer":            {"", "c", trusted, false},
		"from a newcomer":          {"c", "", trusted, false},
	} {
		simulateCase(t, name, func(t *testing.T, n *testNetwork) {
			p := n.start(replica{id: "a", cluster: c.own})
			reply := handshakeReply{Reason: "an older copy", History: true}
			if err := p.checkReply(reply, c.from, c.level); err == nil {
				t.Error("checkReply returned no error")
			}
			if called := len(p.rejections) > 0; called != c.counts {
				t.Errorf("DataRejected called: %v, want %v", called, c.counts)
			}
			sent := rejectionReply(&historyError{"an older copy"}, Peer{Cluster: c.own}, Peer{Cluster: c.from})
			if want := c.own != "" && c.own == c.from; sent.History != want {
				t.Errorf("reply.History is %v, want %v", sent.History, want)
			}
		})
	}
}

// Two restarted replicas that dial each other simultaneously each probe the other during the history
// check. That must not deadlock.
func TestRestartedReplicasDialEachOther(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		k, first := newKeys(true), storage.Starts{}.Next()
		a := n.start(replica{id: "a", cluster: "c", keys: k, starts: first.Next()})
		b := n.start(replica{id: "b", cluster: "c", keys: k, starts: first.Next()})
		pairs := map[*testPort]*testPort{a: b, b: a}
		for from, to := range pairs {
			from.Peers.Update(to.id, func(r *peers.Record) { r.Start = first.NewestStart() })
		}
		var dials sync.WaitGroup
		for from, to := range pairs {
			for _, kind := range []byte{KindRaft, KindJournal, KindCall, KindCall} {
				dials.Go(func() {
					if _, err := from.dial(kind, to); err != nil {
						t.Error(err)
					}
				})
			}
		}
		dials.Wait()
		for from, to := range pairs {
			if got := from.Peers.Get(to.id).Start; got.Number != 2 {
				t.Errorf("%s has start %+v on record for %s, want the second start", from.id, got, to.id)
			}
		}
	})
}

// checkStart runs the history check for a start of replica "b" that has no real connection.
func checkStart(p *testPort, starts storage.Starts, address string) error {
	hello := peers.Hello{Replica: peers.Replica{Name: "b"}, Starts: starts, Last: 9, Address: address}
	return p.checkHistory(&trackedConn{port: p.Port}, "b", hello)
}

// A replica on a copied data path stays rejected however often it restarts, even once its start
// history has stopped overlapping with the original's.
func TestCopyStaysRejected(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.start(replica{id: "a", cluster: "c"})
		copied := storage.Starts{}.Next()
		original := copied.Next()
		if err := checkStart(p, original, ""); err != nil {
			t.Fatal(err)
		}
		for range 2 * storage.MaxStarts {
			copied = copied.Next()
			if checkStart(p, copied, "") == nil {
				t.Fatalf("start %d of the copy was accepted", copied.Count)
			}
		}
		// The original restarts just as often without this replica noticing.
		for range 2 * storage.MaxStarts {
			original = original.Next()
		}
		if err := checkStart(p, original, ""); err != nil {
			t.Errorf("start %d of the original: %v", original.Count, err)
		}
	})
}

// A restarted replica's previous process is probed only once, however many connections the new
// process opens concurrently.
func TestPreviousStartIsProbedOnce(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.start(replica{id: "a", cluster: "c"})
		_, hung := n.listen()
		var probes atomic.Int64
		go func() {
			for _, err := hung.Accept(); err == nil; _, err = hung.Accept() {
				probes.Add(1)
			}
		}()
		first := storage.Starts{}.Next()
		if err := checkStart(p, first, hung.Addr().String()); err != nil {
			t.Fatal(err)
		}
		second := first.Next()
		var checks sync.WaitGroup
		for range 5 {
			checks.Go(func() {
				if err := checkStart(p, second, hung.Addr().String()); err != nil {
					t.Error(err)
				}
			})
		}
		checks.Wait()
		if got := probes.Load(); got != 1 {
			t.Errorf("got %d probes, want 1", got)
		}
	})
}

func TestNewStartReplacesThePreviousOne(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		to, first := n.start(replica{id: "a", cluster: "c"}), storage.Starts{}.Next()
		previous := n.start(replica{id: "b", cluster: "c", starts: first})
		stale := previous.mustDial(t, KindJournal, to)
		_ = previous.listener.Close() // A previous start that still responds would not be replaced.
		n.start(replica{id: "b", cluster: "c", starts: first.Next()}).mustDial(t, KindJournal, to)
		if !isClosedByPeer(stale) {
			t.Error("the previous start's connection is still open")
		}
		if _, err := previous.dial(KindCall, to); err == nil {
			t.Error("the previous start was accepted again")
		}
	})
}

// startWithDataPath starts replica "a" with a peer table that is saved to disk.
func startWithDataPath(n *testNetwork, cfg peers.TableConfig) (*testPort, *storage.DataPath) {
	n.t.Helper()
	data, err := storage.OpenDataPath(n.t.TempDir(), "a", true)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { data.Close() })
	table, err := peers.LoadTable(data, "c", cfg)
	if err != nil {
		n.t.Fatal(err)
	}
	return n.start(replica{id: "a", cluster: "c", configure: func(c *Config) { c.Peers = table }}), data
}

// A crash must not make a replica forget a start that it has accepted.
func TestStartIsSavedBeforeItIsAccepted(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		to, data := startWithDataPath(n, peers.TableConfig{})
		for starts := (storage.Starts{}).Next(); starts.Count < 30; starts = starts.Next() {
			from := n.start(replica{id: "b", cluster: "c", starts: starts})
			from.mustDial(t, KindCall, to)
			saved, err := peers.LoadTable(data, "c", peers.TableConfig{})
			if err != nil {
				t.Fatal(err)
			}
			if got := saved.Get("b").Start; got != starts.NewestStart() {
				t.Fatalf("start %d was accepted while the disk had %+v", starts.Count, got)
			}
			from.Close()
		}
	})
}

// A newer start also closes a connection whose handshake is still waiting for the disk.
func TestNewStartClosesConnectionsThatAreBeingSaved(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		var p *testPort
		handshake := func(starts storage.Starts, address string) net.Conn {
			near, far := net.Pipe()
			c, _ := p.track(near, false)
			hello := peers.Hello{Replica: peers.Replica{Name: "b"}, Starts: starts, Address: address}
			if err := p.checkHistory(c, "b", hello); err != nil {
				t.Error(err)
			}
			return far
		}
		// The table logs an error when it fails to save. The test hooks that log call to act in the
		// middle of Save.
		first, failures := storage.Starts{}.Next(), 0
		p, data := startWithDataPath(n, peers.TableConfig{Log: slog.New(onRecord(func() {
			if failures++; failures == 1 {
				handshake(first.Next(), "127.0.0.1:3")
			}
		}))})
		handshake(first, "127.0.0.1:1")
		file := data.Path(storage.PeersFile)
		if err := errors.Join(os.Remove(file), os.MkdirAll(filepath.Join(file, "in the way"), 0o755)); err != nil {
			t.Fatal(err)
		}
		if !isClosedByPeer(handshake(first, "127.0.0.1:2")) {
			t.Error("the previous start's connection is still open")
		}
	})
}

// onRecord is a slog.Handler that calls a function for each record.
type onRecord func()

func (onRecord) Enabled(context.Context, slog.Level) bool    { return true }
func (f onRecord) Handle(context.Context, slog.Record) error { f(); return nil }
func (f onRecord) WithAttrs([]slog.Attr) slog.Handler        { return f }
func (f onRecord) WithGroup(string) slog.Handler             { return f }
