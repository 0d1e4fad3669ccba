package librarybugs

import (
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// pipelines is the library's transport. It stores the pipelines that it creates, so that a test can close them.
type pipelines struct {
	*raft.NetworkTransport
	mu  sync.Mutex
	all []raft.AppendPipeline
}

func (p *pipelines) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	made, err := p.NetworkTransport.AppendEntriesPipeline(id, to)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		p.all = append(p.all, made)
	}
	return made, err
}

func (p *pipelines) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, made := range p.all {
		_ = made.Close()
	}
}

// hashicorp/raft issue 612: after a refusal, the goroutines of a pipeline may wait for each other. The follower gets no
// more entries then, though heartbeats go on, and the leader's Shutdown hangs (issue 611). The test repeats the refusal
// until that happens; each time the chance is at least one half.
func TestPlainPipelineStrandsAFollower(t *testing.T) {
	proof(t)
	p := &pipelines{}
	a, b := plainraft.Pair(t, func(s raft.StreamLayer) raft.Transport {
		p.NetworkTransport = plainraft.Transport(s, plainraft.CallTimeout)
		return p
	})
	t.Cleanup(p.close)
	caughtUp := func() bool { return b.Has(a) == nil }
	stranded := false
	for round := 0; round < 100 && !stranded; round++ {
		plainraft.RefuseOnce(a, b)
		if plainraft.BecomesTrue(time.Second, caughtUp) {
			continue
		}
		a.Write() // a slow machine is no stranded follower: more entries, more time
		stranded = !plainraft.BecomesTrue(2*time.Second, caughtUp)
	}
	if !stranded {
		t.Fatal("the follower caught up each time: is the library's pipelining fixed?")
	}
	heard := b.LastContact()
	eventually.True(t, eventually.Soon, "heartbeats go on", func() error {
		if !b.LastContact().After(heard) || a.State() != raft.Leader {
			return plainraft.ErrInjected
		}
		return nil
	})
	stopped := make(chan struct{})
	go func() { _ = a.Shutdown().Error(); close(stopped) }()
	if plainraft.BecomesTrue(300*time.Millisecond, func() bool { return isClosed(stopped) }) {
		t.Error("the leader's Shutdown returned, though its replicator hangs")
	}
	p.close() // that it is the pipeline's fault
	eventually.True(t, eventually.Soon, "Shutdown returns once the pipeline is closed", func() error {
		if !isClosed(stopped) {
			return plainraft.ErrInjected
		}
		return nil
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// hashicorp/raft issue 695: heartbeats bypass the main loop, and change the term at the same time as it. The follower
// enters term 2 during a write of term 1. Afterwards it still acknowledges the entry to the leader of term 1.
func TestPlainHeartbeatOvertakesAWrite(t *testing.T) {
	proof(t)
	saw := plainraft.HeartbeatDuringAWrite(t, plainraft.Wire)
	if !saw.Answered || saw.Term != 2 {
		t.Errorf(
			"the heartbeat was answered: %v, term %d; it waited for the main loop: is the library's fast path fixed?",
			saw.Answered, saw.Term)
	}
	if !saw.Entry.Success || saw.Entry.Term != 1 {
		t.Errorf("the leader of term 1 was told %+v", saw.Entry)
	}
}
