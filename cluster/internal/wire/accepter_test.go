package wire

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// started is a replica on one start of its data path. refused receives a value when another replica refuses that.
type started struct {
	identity0
	starts  storage.Starts
	address string
	refused chan string
}

func (s started) Hello() peers.Hello {
	return peers.Hello{Replica: peers.Replica{Name: s.ID}, Starts: s.starts, Address: s.address}
}

func (s started) DataRefused(reason string) { s.refused <- reason }

// A replica on an older copy of its data path ends when a member of its cluster refuses it, whichever of them dials.
func TestRefusedDataPath(t *testing.T) {
	k := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New()), Required: true}
	older := storage.Starts{}.Next()
	for _, dials := range []bool{true, false} {
		member, copied := withKeys(t, "member", k), withKeys(t, "copied", k)
		is := started{identity0{"copied", "c"}, older, "", make(chan string, 1)}
		copied.self = is
		member.Book.Update("copied", func(r *peers.Record) { r.Start = older.Next().NewestStart() })
		from, to, id := member, copied, "copied"
		if dials {
			from, to, id = copied, member, "member"
		}
		if _, err := from.Dial(t.Context(), KindRaft, id, to.Listener.Addr().String()); !errors.As(err,
			new(*errHistory)) {
			t.Errorf("the copy dials: %v: %v", dials, err)
		}
		select {
		case <-is.refused:
		case <-time.After(10 * time.Second):
			t.Errorf("the copy dials: %v: it goes on", dials)
		}
	}
}

// A refusal counts only if it comes from the cluster of the replica, and proves that if it must.
func TestWhichRefusalsCount(t *testing.T) {
	for name, c := range map[string]struct {
		own, from string
		is        trust
		counts    bool
	}{
		"a member":                   {"c", "c", proved, true},
		"before all have keys":       {"c", "c", trusted, true},
		"no proof":                   {"c", "c", lacksProof, false},
		"a stranger":                 {"c", "c", stranger, false},
		"another cluster":            {"c", "d", proved, false},
		"both are of no cluster":     {"", "", trusted, false},
		"this one is of no cluster":  {"", "c", trusted, false},
		"the other is of no cluster": {"c", "", trusted, false},
	} {
		is := started{identity0{"me", c.own}, storage.Starts{}, "", make(chan string, 1)}
		p := NewPort(noListener{}, is, slog.New(slog.DiscardHandler))
		if err := p.checkAnswer(greetingAnswer{Reason: "an older copy", History: true}, c.from, c.is); err == nil {
			t.Errorf("%s: accepted", name)
		}
		if got := len(is.refused) > 0; got != c.counts {
			t.Errorf("%s: the replica ends: %v", name, got)
		}
		sent := refusalAnswer(&errHistory{"an older copy"}, Peer{Cluster: c.own}, Peer{Cluster: c.from})
		if want := c.own != "" && c.own == c.from; sent.History != want {
			t.Errorf("%s: sent as a refusal of the data path: %v", name, sent.History)
		}
	}
}

// Connections without a proof of membership end when every server can prove it, and not before.
func TestDropUnproved(t *testing.T) {
	k := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New())}
	accepts, dials := withKeys(t, "accepts", k), withKeys(t, "dials", keys.Keys{Cluster: "c"})
	c, err := dials.Dial(t.Context(), KindRaft, "accepts", accepts.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	echoes := func() error {
		_, err := c.Write([]byte("x"))
		_, answer := io.ReadFull(c, make([]byte, 1))
		return errors.Join(err, answer)
	}
	accepts.DropUnproved()
	if err := echoes(); err != nil {
		t.Errorf("it ends although not every server has keys: %v", err)
	}
	k.Required = true
	if err := accepts.Keys.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
		t.Fatal(err)
	}
	accepts.DropUnproved()
	if echoes() == nil {
		t.Error("it goes on without a proof")
	}
}

// Members may call a replica before its Raft runs. Raft waits, and so does a replica of no cluster,
// because Raft knows whether it is a server.
func TestConnectionsBeforeRaftRuns(t *testing.T) {
	k := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New()), Required: true}
	for name, c := range map[string]struct {
		kind    byte
		cluster string
		waits   bool
	}{"a call": {KindCall, "c", false}, "Raft": {KindRaft, "c", true}, "a newcomer's call": {KindCall, "", true}} {
		accepts, dials := withKeys(t, "accepts", k), withKeys(t, "dials", k)
		accepts.self, accepts.Begun = newcomers{identity0{"accepts", "c"}}, make(chan struct{})
		dials.self = identity0{"dials", c.cluster}
		connected := make(chan error, 1)
		go func() {
			conn, err := dials.Dial(t.Context(), c.kind, "accepts", accepts.Listener.Addr().String())
			if err == nil {
				err = conn.Close()
			}
			connected <- err
		}()
		if c.waits {
			select {
			case err := <-connected:
				t.Errorf("%s did not wait: %v", name, err)
				continue
			case <-time.After(50 * time.Millisecond):
			}
			close(accepts.Begun)
		}
		if err := <-connected; err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A replica without a cluster remembers who has sought another replica at its address, but only over TLS.
func TestSeekersAreRemembered(t *testing.T) {
	seeker := greeting{from: Peer{"seeker", "c"}, hello: peers.Hello{Address: "192.0.2.1:4162"}}
	newcomer, silent := seeker, seeker
	newcomer.from.Cluster, silent.hello.Address = "", ""
	for name, c := range map[string]struct {
		own  string
		conn net.Conn
		g    greeting
		want int
	}{
		"a member":                  {"", new(tls.Conn), seeker, 1},
		"this one is in a cluster":  {"c", new(tls.Conn), seeker, 0},
		"without TLS":               {"", new(net.TCPConn), seeker, 0},
		"a newcomer":                {"", new(tls.Conn), newcomer, 0},
		"one that tells no address": {"", new(tls.Conn), silent, 0},
	} {
		p := NewPort(noListener{}, identity0{"me", c.own}, slog.New(slog.DiscardHandler))
		p.noteSeeker(&trackedConn{Conn: c.conn, port: p}, c.g)
		if got := len(p.Book.Addresses("seeker")); got != c.want {
			t.Errorf("%s: %d addresses are known", name, got)
		}
	}
}

// Two replicas that have started again dial each other at the same time. Neither waits for the
// judgement of the other one.
func TestReplicasGreetEachOther(t *testing.T) {
	k := keys.Keys{Cluster: "c", Members: keys.Ring{}.With(keys.New()), Required: true}
	a, b := withKeys(t, "a", k), withKeys(t, "b", k)
	starts := storage.Starts{}.Next()
	for _, p := range []*Port{a, b} {
		p.self = started{identity0{p.self.Self().ID, "c"}, starts.Next(), p.Listener.Addr().String(),
			make(chan string, 1)}
	}
	connected := make(chan error)
	for _, pair := range [][2]*Port{{a, b}, {b, a}} {
		from, to, id := pair[0], pair[1], pair[1].self.Self().ID
		from.Book.Update(id, func(r *peers.Record) { r.Start = starts.NewestStart() })
		for _, kind := range []byte{KindRaft, KindJournal, KindCall, KindCall} {
			go func() {
				c, err := from.Dial(t.Context(), kind, id, to.Listener.Addr().String())
				if err == nil {
					err = c.Close()
				}
				connected <- err
			}()
		}
	}
	for range 8 {
		if err := <-connected; err != nil {
			t.Error(err)
		}
	}
	if of, other := a.Book.Get("b").Start, b.Book.Get("a").Start; of.Number != 2 || other.Number != 2 {
		t.Errorf("they know the starts %+v and %+v", of, other)
	}
}
