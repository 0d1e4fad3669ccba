package wire

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// A copy stays refused after any number of restarts, also when its known starts no longer reach back to the original.
func TestCopyStaysRefused(t *testing.T) {
	p := NewPort(noListener{}, identity0{"me", "cluster"}, slog.New(slog.DiscardHandler))
	said := func(l storage.Starts) peers.Hello {
		return peers.Hello{Replica: peers.Replica{Name: "other"}, Starts: l, Last: 9}
	}
	start := storage.Starts{}.Next()
	original, copied := start.Next(), start
	if err := p.judge(&trackedConn{port: p}, "id", said(original), trusted); err != nil {
		t.Fatal(err)
	}
	for range 2 * storage.MaxStarts {
		copied = copied.Next()
		if err := p.judge(&trackedConn{port: p}, "id", said(copied), trusted); err == nil {
			t.Fatalf("start %d of the copy is taken", copied.Count)
		}
	}
	for range 2 * storage.MaxStarts { // not seen here
		original = original.Next()
	}
	if err := p.judge(&trackedConn{port: p}, "id", said(original), trusted); err != nil {
		t.Errorf("start %d of the original: %v", original.Count, err)
	}
}

// Whether the known start still answers is found out once, however many connections the newer one opens at once.
func TestNewStartIsJudgedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPort(noListener{}, identity0{"me", "cluster"}, slog.New(slog.DiscardHandler))
		var probes atomic.Int64
		p.Cut = func(string) bool {
			probes.Add(1)
			time.Sleep(time.Second)
			return true
		}
		start := storage.Starts{}.Next()
		said := func(l storage.Starts) peers.Hello {
			return peers.Hello{Replica: peers.Replica{Name: "other"}, Starts: l, Address: "127.0.0.1:1"}
		}
		if err := p.judge(&trackedConn{port: p}, "id", said(start), trusted); err != nil {
			t.Fatal(err)
		}
		next := start.Next()
		var connections sync.WaitGroup
		for range 5 {
			connections.Go(func() {
				if err := p.judge(&trackedConn{port: p}, "id", said(next), trusted); err != nil {
					t.Error(err)
				}
			})
		}
		connections.Wait()
		if n := probes.Load(); n != 1 {
			t.Errorf("the known start was asked %d times", n)
		}
	})
}

// The disk may take long to save what a greeting has told. A newer start that is accepted meanwhile
// closes that connection too.
func TestNewStartClosesConnectionsThatAreSaved(t *testing.T) {
	d, err := storage.OpenDataPath(t.TempDir(), "me", true)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	p := NewPort(noListener{}, identity0{"me", "cluster"}, slog.New(slog.DiscardHandler))
	if p.Book, err = peers.LoadTable(d, "cluster", peers.TableConfig{}); err != nil {
		t.Fatal(err)
	}
	defer p.Drop()
	p.Cut = func(string) bool { return true } // no start answers any more
	greets := func(starts storage.Starts, address string) (other net.Conn) {
		here, there := net.Pipe()
		c, _ := p.track(here)
		if err := p.judge(c, "id", peers.Hello{
			Replica: peers.Replica{Name: "other"},
			Starts:  starts,
			Address: address,
		}, trusted); err != nil {
			t.Error(err)
		}
		return there
	}
	start := storage.Starts{}.Next()
	greets(start, "127.0.0.1:1")
	if err := errors.Join(os.Remove(d.Path(storage.BookFile)),
		os.MkdirAll(filepath.Join(d.Path(storage.BookFile), "in the way"), 0o755)); err != nil {
		t.Fatal(err)
	}
	failed := 0
	p.Book.Log = slog.New(onRecord(func() {
		if failed++; failed == 1 { // the greeting of the known start is being saved
			greets(start.Next(), "127.0.0.1:3")
		}
	}))
	older := greets(start, "127.0.0.1:2")
	_ = older.SetReadDeadline(time.Now().Add(time.Second))
	if _, err := older.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection to the older start is open: %v", err)
	}
}

// onRecord is a slog.Handler that calls a function for each record.
type onRecord func()

func (onRecord) Enabled(context.Context, slog.Level) bool    { return true }
func (f onRecord) Handle(context.Context, slog.Record) error { f(); return nil }
func (f onRecord) WithAttrs([]slog.Attr) slog.Handler        { return f }
func (f onRecord) WithGroup(string) slog.Handler             { return f }
