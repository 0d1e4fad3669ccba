package wire

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire/intake"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/listen/dualport"
	"github.com/raftlookupd/raftlookupd/internal/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

func FuzzGreetingAndBatch(f *testing.F) {
	f.Add(append([]byte{KindRaft, greetingVersion, 1, 'c', 1, 'i', 1, 'o', 0, 30},
		`{"name":"a","start":1,"nonces":[1]}`[:30]...))
	f.Add([]byte{KindRaft, firstVersion, 1, 'c', 1, 'i', 1, 'o'})
	f.Add([]byte{0, 0, 0, 1, 'x'})
	f.Fuzz(func(t *testing.T, data []byte) {
		r := strings.NewReader(string(data))
		if g, err := readGreeting(r); err == nil &&
			(len(g.from.ID) > 255 || len(g.from.Cluster) > 255 || len(g.hello.Nonces) > storage.MaxStarts) {
			t.Error("too long")
		}
		if entry, err := readBatch(strings.NewReader(string(data))); err == nil {
			_, _ = fsm.CheckBatch(entry)
		}
	})
}

// The leader refuses a batch that makes no sense, because in the log it would end every replica.
func TestForwardedNonsenseIsRefused(t *testing.T) {
	proposed := 0
	f, far := pipeForwarder(t, "leader")
	go ServeJournal(far, Peer{ID: "stranger"}, func(fsm.Header, []byte) func(context.Context) error {
		proposed++
		return Failed(nil)
	})
	good, open := fsm.Header{Replica: "stranger", Incarnation: 1, First: 1},
		fsm.AppendChange(nil, new(fsm.OpenReplica("s")))
	for name, entry := range map[string][]byte{
		"empty":           {},
		"garbage":         []byte(strings.Repeat("x", 100)),
		"unknown kind":    good.AppendEntry(nil, 1, []byte{200}),
		"decision":        fsm.EncodeCommands(fsm.ExpireReplica("other", 1)),
		"another's batch": fsm.Header{Replica: "other", Incarnation: 1, First: 1}.AppendEntry(nil, 1, open),
	} {
		if err := f.Propose(entry)(t.Context()); !errors.Is(err, ErrRefused) || proposed > 0 {
			t.Errorf("%s: error %v, want a refusal", name, err)
		}
	}
	if err := f.Propose(good.AppendEntry(nil, 1, open))(t.Context()); err != nil || proposed != 1 {
		t.Errorf("a sound batch: %v", err)
	}
}

// The length of a batch of 4 GiB ends the connection.
func TestHugeBatch(t *testing.T) {
	near, far := net.Pipe()
	go func() { _, _ = far.Write(binary.BigEndian.AppendUint32(nil, 1<<32-1)) }()
	ServeJournal(near, Peer{ID: "x"}, nil)
	if _, err := far.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
}

// A connection that sends nothing, half a greeting or one of another version is closed in time.
// Release 0.1.0 gets the reason.
func TestHostileGreetings(t *testing.T) {
	first := appendText(appendText(appendText([]byte{KindJournal, firstVersion}, "cluster"), "me"), "x")
	for name, sent := range map[string][]byte{
		"nothing":       nil,
		"half":          first[:5],
		"other version": {KindRaft, 9},
		"release 0.1.0": first,
	} {
		synctest.Test(t, func(t *testing.T) {
			p := NewPort(noListener{}, identity0{"me", "cluster"}, slog.New(slog.DiscardHandler))
			p.Handle[KindJournal] = func(c net.Conn, from Peer) { ServeJournal(c, from, nil) }
			close(p.Begun)
			near, far := net.Pipe()
			go func() { _, _ = far.Write(sent) }()
			if err := far.SetReadDeadline(time.Now().Add(2 * greetingTimeout)); err != nil {
				t.Fatal(err)
			}
			p.Go(func() { p.accept((&intake.Limiter{Max: 1}).Admit(near, "")) })
			answer, err := io.ReadAll(far)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: the connection stays", name)
			}
			if refused := strings.Contains(string(answer),
				"upgrade it to 0.2.0 first"); refused != (name == "release 0.1.0") {
				t.Errorf("%s: the answer is %q", name, answer)
			}
			_ = far.Close()
			p.Wait()
		})
	}
}

// queue is a listener for the connections that a test puts into it.
type queue chan net.Conn

func (q queue) Accept() (net.Conn, error) {
	if c, open := <-q; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (q queue) Close() error {
	close(q)
	return nil
}

func (queue) Addr() net.Addr { return idAddress("me") }

// When too many connections are silent, the oldest is closed at once, so that replicas can still connect.
func TestSilentConnectionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		arriving := make(queue)
		p := NewPort(arriving, identity0{"me", "cluster"}, slog.New(slog.DiscardHandler))
		p.Serve()
		var all []net.Conn
		for range maxArrivals + 1 {
			near, far := net.Pipe()
			arriving <- near
			synctest.Wait()
			time.Sleep(time.Microsecond) // so that their ages differ
			all = append(all, far)
		}
		for i, far := range all[:2] {
			_ = far.SetReadDeadline(time.Now().Add(time.Millisecond))
			if _, err := far.Read(make([]byte, 1)); errors.Is(err, io.EOF) != (i == 0) {
				t.Errorf("connection %d: %v", i, err)
			}
		}
		p.HangUp()
		p.Wait()
	})
}

// A journal may be silent between two batches, and not within one.
func TestHalfABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			time.Sleep(time.Hour)
			_, _ = far.Write([]byte{0, 0})
		}()
		begun := time.Now()
		ServeJournal(near, Peer{ID: "a"}, nil)
		if took := time.Since(begun); took != time.Hour+batchTime {
			t.Errorf("it was closed after %s", took)
		}
		_ = far.Close()
	})
}

// Connections that stay silent in their greeting or their TLS handshake are bounded.
func TestArrivalsAreBounded(t *testing.T) {
	l := &arrivals{listenTCP(t), &intake.Limiter{Max: 2}}
	secured := dualport.New(l, dualport.Config{
		Name:      "port",
		TLS:       certstest.New(t, "ours").Peers(t, true).Server(),
		Timeout:   time.Minute,
		Logger:    slog.New(slog.DiscardHandler),
		FlagNames: certs.ForReplicas,
	})
	defer func() { _ = secured.Close() }()
	var silent []net.Conn
	for range 3 {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		silent = append(silent, c)
	}
	_ = silent[0].SetReadDeadline(time.Now().Add(eventually.Soon))
	if _, err := silent[0].Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the first of three silent connections stays: %v", err)
	}
	if n := l.limiter.Len(); n != 2 {
		t.Errorf("%d connections count", n)
	}
}

// A health check, or the doctor of a new replica, opens a connection and sends nothing. The log does not speak of it.
func TestSilentConnectionsAreNotLogged(t *testing.T) {
	for sent, lines := range map[string]int{"": 0, "R": 1} {
		var said output.Text
		p := NewPort(noListener{}, identity0{"me", "cluster"}, slog.New(slog.NewTextHandler(&said, nil)))
		near, far := net.Pipe()
		p.Go(func() { p.accept((&intake.Limiter{Max: 1}).Admit(near, "")) })
		_, err := io.WriteString(far, sent)
		if err := errors.Join(err, far.Close()); err != nil {
			t.Fatal(err)
		}
		p.Wait()
		if got := strings.Count(said.String(), "refused a connection"); got != lines {
			t.Errorf("after %q: %d lines, want %d: %s", sent, got, lines, said.String())
		}
	}
}
