package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// The follower of FuzzConversation has one entry, which begins a cluster of these servers.
var fuzzServers = raft.Configuration{
	Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "me", Address: "me"}},
}

// Whatever another replica sends, a follower stays alive, stores nothing that it could not apply,
// and starts again. The first byte of the input is the kind of the connection.
func FuzzConversation(f *testing.F) {
	for _, seed := range conversations(f) {
		f.Add(seed)
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) == 0 {
			return
		}
		c := &recorded{in: bytes.NewReader(data[1:])}
		if data[0] == KindJournal {
			registry, index := fsm.New(), uint64(0)
			ServeJournal(c, Peer{ID: "a"}, func(_ fsm.Header, entry []byte) func(context.Context) error {
				index++
				o, err := registry.Apply(index, entry)
				if err != nil {
					t.Errorf("a batch that ends each replica was taken: %v", err)
					return Failed(err)
				}
				return Failed(o.Err)
			})
			return
		}
		follower := newFuzzFollower(t, dir)
		transport, stop := follower.start()
		transport.serve(&greetedConn{c, "a"})
		stop()
		_, stop = follower.start()
		stop()
	})
}

// fuzzFollower has the stores of a follower.
type fuzzFollower struct {
	*raft.InmemStore
	t         *testing.T
	dir       string
	snapshots *raft.InmemSnapshotStore
}

func newFuzzFollower(t *testing.T, dir string) *fuzzFollower {
	t.Helper()
	f := &fuzzFollower{InmemStore: raft.NewInmemStore(), t: t, dir: dir, snapshots: raft.NewInmemSnapshotStore()}
	first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(fuzzServers)}
	if err := errors.Join(f.InmemStore.StoreLog(first), f.SetUint64([]byte("CurrentTerm"), 1)); err != nil {
		t.Fatal(err)
	}
	return f
}

// start starts Raft. It never campaigns by itself.
func (f *fuzzFollower) start() (transport *Transport, stop func()) {
	f.t.Helper()
	c := raft.DefaultConfig()
	c.LocalID, c.NoLegacyTelemetry, c.Logger = "me", true, hclog.NewNullLogger()
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = time.Hour, time.Hour, time.Hour
	transport = NewTransport(unreachable{closed: make(chan struct{})}, hclog.NewNullLogger())
	transport.Incoming.Dir, transport.Log, transport.Holder.Log = f.dir, f, slog.New(slog.DiscardHandler)
	r, err := raft.NewRaft(c, fuzzRegistry{fsm.New()}, f, f, f.snapshots, transport)
	if err != nil {
		f.t.Fatal(err)
	}
	transport.HoldFor(r)
	return transport, func() {
		_ = transport.Close()
		if err := r.Shutdown().Error(); err != nil {
			f.t.Error(err)
		}
	}
}

// StoreLogs implements raft.LogStore. It reports entries that no replica can apply.
func (f *fuzzFollower) StoreLogs(entries []*raft.Log) error {
	last, _ := f.LastIndex() // never fails
	for i, e := range entries {
		if e.Index != entries[0].Index+uint64(i) || last > 0 && e.Index > last+uint64(i)+1 {
			f.t.Errorf("entry %d was stored behind entry %d", e.Index, last)
		}
		if e.Type != raft.LogCommand {
			continue
		}
		if _, err := fsm.New().Apply(e.Index, e.Data); err != nil {
			f.t.Errorf("an entry that ends each replica was stored: %v", err)
		}
	}
	return f.InmemStore.StoreLogs(entries)
}

// fuzzRegistry is a registry as Raft uses it.
type fuzzRegistry struct{ *fsm.Registry }

// Apply implements raft.FSM.
func (r fuzzRegistry) Apply(e *raft.Log) any {
	if _, err := r.Registry.Apply(e.Index, e.Data); err != nil {
		panic(fmt.Sprintf("a committed entry ends the replica: %v", err))
	}
	return nil
}

// Snapshot implements raft.FSM.
func (fuzzRegistry) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none is taken") }

// Restore implements raft.FSM.
func (r fuzzRegistry) Restore(from io.ReadCloser) error {
	if err := errors.Join(r.Registry.Restore(from), from.Close()); err != nil {
		panic(fmt.Sprintf("a snapshot that was taken over ends the replica: %v", err))
	}
	return nil
}

// unreachable is the network of a replica that reaches no other one.
type unreachable struct{ closed chan struct{} }

func (u unreachable) Accept() (net.Conn, error) {
	<-u.closed
	return nil, net.ErrClosed
}

func (u unreachable) Close() error {
	close(u.closed)
	return nil
}

func (unreachable) Addr() net.Addr { return idAddress("me") }

func (unreachable) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, errors.New("nobody is there")
}

// recorded is a connection with fixed input. It ignores deadlines and writes.
type recorded struct {
	net.Conn
	in io.Reader
}

func (r *recorded) Read(b []byte) (int, error)       { return r.in.Read(b) }
func (r *recorded) Write(b []byte) (int, error)      { return len(b), nil }
func (r *recorded) Close() error                     { return nil }
func (r *recorded) SetDeadline(time.Time) error      { return nil }
func (r *recorded) SetReadDeadline(time.Time) error  { return nil }
func (r *recorded) SetWriteDeadline(time.Time) error { return nil }

// conversations returns sound conversations of both kinds, from which the fuzzer makes others.
func conversations(t testing.TB) [][]byte {
	t.Helper()
	h, msgpack := headerOf("a"), new(codec.MsgpackHandle)
	msgpack.TimeNotBuiltin = true // as the library has it
	raftConversation := func(requests ...any) []byte {
		b := bytes.NewBuffer([]byte{KindRaft})
		for _, r := range requests {
			kind := map[string]byte{
				"*raft.AppendEntriesRequest":   0,
				"*raft.RequestVoteRequest":     1,
				"*raft.InstallSnapshotRequest": 2,
				"*raft.TimeoutNowRequest":      3,
				"*raft.RequestPreVoteRequest":  4,
			}[fmt.Sprintf("%T", r)]
			_ = b.WriteByte(kind)
			if err := codec.NewEncoder(b, msgpack).Encode(r); err != nil {
				t.Fatal(err)
			}
		}
		return b.Bytes()
	}
	open := fsm.Header{Replica: "a", Incarnation: 1, First: 1}.AppendEntry(nil, 1,
		fsm.AppendChange(nil, new(fsm.OpenReplica("n"))))
	append1 := func(committed uint64, entries ...*raft.Log) any {
		for i, e := range entries {
			e.Index, e.Term = uint64(i)+2, 2
		}
		return &raft.AppendEntriesRequest{
			RPCHeader:         h,
			Term:              2,
			PrevLogEntry:      1,
			PrevLogTerm:       1,
			LeaderCommitIndex: committed,
			Entries:           entries,
		}
	}
	var state bytes.Buffer
	if _, err := fsm.New().State().WriteTo(&state); err != nil {
		t.Fatal(err)
	}
	snapshot := &raft.InstallSnapshotRequest{
		RPCHeader:          h,
		SnapshotVersion:    1,
		Term:               2,
		LastLogIndex:       9,
		LastLogTerm:        2,
		Configuration:      raft.EncodeConfiguration(fuzzServers),
		ConfigurationIndex: 1,
		Size:               int64(state.Len()),
	}
	return [][]byte{
		raftConversation(append1(1), append1(3, &raft.Log{Data: open}, &raft.Log{Type: raft.LogNoop}),
			&raft.TimeoutNowRequest{RPCHeader: h}),
		raftConversation(append1(2, &raft.Log{
			Type: raft.LogConfiguration,
			Data: raft.EncodeConfiguration(fuzzServers),
		}),
			&raft.RequestPreVoteRequest{RPCHeader: h, Term: 3, LastLogIndex: 2, LastLogTerm: 2},
			&raft.RequestVoteRequest{RPCHeader: h, Term: 3, LastLogIndex: 2, LastLogTerm: 2, LeadershipTransfer: true}),
		append(raftConversation(snapshot), state.Bytes()...),
		append(binary.BigEndian.AppendUint32([]byte{KindJournal}, uint32(len(open))), open...),
	}
}
