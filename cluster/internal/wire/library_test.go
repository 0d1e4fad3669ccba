package wire_test

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// ours returns the transport of a replica over a stream without greetings. Package librarybugs
// shows what the library's own does.
func ours(s raft.StreamLayer) raft.Transport { return wire.NewTransport(s, hclog.NewNullLogger()) }

// With one AppendEntries in flight, a follower always catches up after it has refused one.
func TestTransportStrandsNoFollower(t *testing.T) {
	a, b := plainraft.Pair(t, ours)
	for range 20 {
		plainraft.RefuseOnce(a, b)
		eventually.True(t, eventually.Soon, "the follower goes on being replicated to", func() error {
			return b.Has(a)
		})
	}
}

// A heartbeat of another term waits for a write.
func TestHeartbeatWaitsForAWrite(t *testing.T) {
	saw := plainraft.HeartbeatDuringAWrite(t, ours)
	if saw.Answered {
		t.Error("the heartbeat was answered while the main loop was writing")
	}
	if saw.Term != 1 {
		t.Errorf("the write of term 1 ended in term %d", saw.Term)
	}
	if !saw.Entry.Success || saw.Entry.Term != 1 || !saw.Beat.Success || saw.Beat.Term != 2 {
		t.Errorf("the leader of term 1 was told %+v, that of term 2 %+v", saw.Entry, saw.Beat)
	}
}
