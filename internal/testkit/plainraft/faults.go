package plainraft

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// FaultLog is a log whose writes a test can make fail or hang.
type FaultLog struct {
	raft.LogStore
	spoiled atomic.Int64 // writes that began since spoil

	mu    sync.Mutex
	fault func(write func() error) error
}

// SetFault passes every write to fault from now on. nil ends that.
func (f *FaultLog) SetFault(fault func(write func() error) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spoiled.Store(0)
	f.fault = fault
}

// Write calls write, or the fault in its place.
func (f *FaultLog) Write(write func() error) error {
	f.mu.Lock()
	fault := f.fault
	if fault != nil {
		f.spoiled.Add(1)
	}
	f.mu.Unlock()
	if fault == nil {
		return write()
	}
	return fault(write)
}

// StoreLog implements raft.LogStore.
func (f *FaultLog) StoreLog(l *raft.Log) error { return f.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (f *FaultLog) StoreLogs(logs []*raft.Log) error {
	return f.Write(func() error { return f.LogStore.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (f *FaultLog) DeleteRange(first, last uint64) error {
	return f.Write(func() error { return f.LogStore.DeleteRange(first, last) })
}

// Hit waits until fault has had n writes.
func (f *FaultLog) Hit(t testing.TB, n int64) {
	t.Helper()
	eventually.True(t, eventually.Soon, "spoiled writes", func() error {
		if got := f.spoiled.Load(); got < n {
			return fmt.Errorf("%d of %d", got, n)
		}
		return nil
	})
}

// ErrInjected is the error of writes that a test makes fail.
var ErrInjected = errors.New("spoiled by the test")

// BecomesTrue reports whether ok returns true within the given time. It is for conditions that may, or must, stay
// false.
func BecomesTrue(within time.Duration, ok func() bool) bool {
	for start := time.Now(); !ok(); {
		elapsed := time.Since(start)
		if elapsed >= within {
			return false
		}
		await.Sleep(context.Background(), eventually.Pause(elapsed))
	}
	return true
}

// RefuseOnce makes a follower refuse one AppendEntries while the leader has more entries to send.
func RefuseOnce(leader, follower *Node) {
	release := make(chan struct{})
	follower.Log.SetFault(func(func() error) error {
		<-release
		follower.Log.SetFault(nil)
		return ErrInjected
	})
	leader.Write()
	follower.Log.Hit(leader.t, 1)
	for range 4 { // the replicator holds two at most; the others are what wakes it again
		leader.Write()
	}
	close(release)
}

// Pair returns a leader and a non-voter, so that no elections disturb the replication.
func Pair(t testing.TB, leader Wiring) (a, b *Node) {
	t.Helper()
	a = Start(t, Options{ID: "leader", Wire: leader})
	b = Start(t, Options{ID: "follower"})
	a.Lead(b)
	eventually.True(t, eventually.Soon, "replication", func() error { return b.Has(a) })
	return a, b
}

// DuringAWrite is the behaviour of a follower while a write of its log hangs. An AppendEntries of
// term 1 has brought the entry, and then a heartbeat of term 2 arrives.
type DuringAWrite struct {
	Answered bool                       // the heartbeat, while the write hung
	Term     uint64                     // of the follower when the write was done
	Entry    raft.AppendEntriesResponse // what the leader of term 1 was told in the end
	Beat     raft.AppendEntriesResponse // what the leader of term 2 was told in the end
}

// HeartbeatDuringAWrite makes a write hang, and returns what the follower does.
func HeartbeatDuringAWrite(t testing.TB, wire Wiring) (saw DuringAWrite) {
	t.Helper()
	stream := Listen(t)
	node := StartOn(t, stream, Options{Wire: wire})
	release, term := make(chan struct{}), make(chan uint64, 1)
	node.Log.SetFault(func(write func() error) error {
		<-release
		term <- node.CurrentTerm()
		return write()
	})
	s := NewClient(t)
	entry, beat := make(chan raft.AppendEntriesResponse, 1), make(chan raft.AppendEntriesResponse, 1)
	go func() {
		entry <- s.Append(node, &raft.AppendEntriesRequest{
			RPCHeader: HeaderOf("one"),
			Term:      1,
			Entries:   EntriesOf(1, 1, 1),
		})
	}()
	node.Log.Hit(t, 1)
	go func() { beat <- s.Append(node, &raft.AppendEntriesRequest{RPCHeader: HeaderOf("two"), Term: 2}) }()
	eventually.True(t, eventually.Soon, "the follower reads the heartbeat", func() error {
		if n := stream.spoken.Load(); n < 2 {
			return fmt.Errorf("%d connections have spoken", n)
		}
		return nil
	})
	saw.Answered = BecomesTrue(300*time.Millisecond, func() bool { return len(beat) > 0 })
	close(release)
	saw.Term, saw.Entry, saw.Beat = <-term, <-entry, <-beat
	return saw
}
