package raftnet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// fuzzServers is the configuration in the only entry that the follower starts with.
var fuzzServers = raft.Configuration{
	Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "me", Address: "me"}},
}

// Whatever another replica sends, a follower keeps running, stores nothing that it could not apply, and
// can restart.
func FuzzConversation(f *testing.F) {
	for _, seed := range conversations(f) {
		f.Add(seed)
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, data []byte) {
		follower := newFuzzFollower(t, dir)
		transport, stop := follower.start()
		transport.serve(&replayConn{in: bytes.NewReader(data)}, "a")
		stop()
		_, stop = follower.start()
		stop()
	})
}

// fuzzFollower holds a follower's stores across restarts.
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

// start starts a Raft that never campaigns by itself.
func (f *fuzzFollower) start() (transport *testTransport, stop func()) {
	f.t.Helper()
	c := raft.DefaultConfig()
	c.LocalID = "me"
	c.NoLegacyTelemetry = true
	c.Logger = hclog.NewNullLogger()
	c.HeartbeatTimeout = time.Hour
	c.ElectionTimeout = time.Hour
	c.LeaderLeaseTimeout = time.Hour
	transport = newTestTransport(f.t, Config{
		ID:       "me",
		Dialer:   dialFunc(func(string) (net.Conn, error) { return nil, errInjected }),
		LogStore: f,
		Dir:      f.dir,
	})
	r, err := raft.NewRaft(c, fuzzRegistry{fsm.New()}, f, f, f.snapshots, transport)
	if err != nil {
		f.t.Fatal(err)
	}
	transport.attach(r)
	return transport, func() {
		_ = transport.Close()
		if err := r.Shutdown().Error(); err != nil {
			f.t.Error(err)
		}
	}
}

// StoreLogs implements raft.LogStore. It fails the test on an entry that leaves a gap or cannot be
// applied.
func (f *fuzzFollower) StoreLogs(entries []*raft.Log) error {
	last, _ := f.LastIndex()
	for i, e := range entries {
		if e.Index != entries[0].Index+uint64(i) || last > 0 && e.Index > last+uint64(i)+1 {
			f.t.Errorf("entry %d was stored after entry %d", e.Index, last)
		}
		if e.Type != raft.LogCommand {
			continue
		}
		if _, err := fsm.New().Apply(e.Index, e.Data); err != nil {
			f.t.Errorf("stored an entry that would crash every replica: %v", err)
		}
	}
	return f.InmemStore.StoreLogs(entries)
}

// fuzzRegistry adapts a registry to raft.FSM, and panics on input that would crash a replica.
type fuzzRegistry struct{ *fsm.Registry }

// Apply implements raft.FSM.
func (r fuzzRegistry) Apply(e *raft.Log) any {
	if _, err := r.Registry.Apply(e.Index, e.Data); err != nil {
		panic(fmt.Sprintf("cannot apply a committed entry: %v", err))
	}
	return nil
}

// Snapshot implements raft.FSM.
func (fuzzRegistry) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none is taken") }

// Restore implements raft.FSM.
func (r fuzzRegistry) Restore(from io.ReadCloser) error {
	if err := errors.Join(r.Registry.Restore(from), from.Close()); err != nil {
		panic(fmt.Sprintf("cannot restore an accepted snapshot: %v", err))
	}
	return nil
}

// replayConn is a connection with fixed input. It ignores writes and deadlines.
type replayConn struct {
	net.Conn
	in io.Reader
}

func (r *replayConn) Read(b []byte) (int, error)       { return r.in.Read(b) }
func (r *replayConn) Write(b []byte) (int, error)      { return len(b), nil }
func (r *replayConn) Close() error                     { return nil }
func (r *replayConn) SetDeadline(time.Time) error      { return nil }
func (r *replayConn) SetReadDeadline(time.Time) error  { return nil }
func (r *replayConn) SetWriteDeadline(time.Time) error { return nil }

// conversations returns valid request sequences to seed the fuzzer.
func conversations(t testing.TB) [][]byte {
	t.Helper()
	h, msgpack := headerOf("a"), new(codec.MsgpackHandle)
	msgpack.TimeNotBuiltin = true // Match the library's encoding.
	raftConversation := func(requests ...any) []byte {
		b := new(bytes.Buffer)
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
			e.Index = uint64(i) + 2
			e.Term = 2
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
	}
}
