package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// topicInput is an operation of a client on a topic: to create, delete or read it.
type topicInput struct {
	topic string
	kind  fsm.Kind // CreateTopic or DeleteTopic; 0 is a read
}

// topicModel is the sequential specification: each topic either exists or does not.
var topicModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byTopic := make(map[string][]porcupine.Operation)
		for _, o := range history {
			topic := o.Input.(topicInput).topic
			byTopic[topic] = append(byTopic[topic], o)
		}
		var parts [][]porcupine.Operation
		for _, part := range byTopic {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return false },
	Step: func(state, input, output any) (bool, any) {
		switch input.(topicInput).kind {
		case fsm.KindCreateTopic:
			return true, true
		case fsm.KindDeleteTopic:
			return true, false
		}
		return state == output, state
	},
}

// recorder records the operations of clients.
type recorder struct {
	start    time.Time
	replicas [3]atomic.Pointer[Replica]

	mu      sync.Mutex
	history []porcupine.Operation
}

func (h *recorder) now() int64 { return time.Since(h.start).Nanoseconds() }

func (h *recorder) add(client int, in topicInput, out any, call, end int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.history = append(h.history, porcupine.Operation{
		ClientId: client,
		Input:    in,
		Output:   out,
		Call:     call,
		Return:   end,
	})
}

// forever is the return time of an operation with an unknown result, which may take effect at any time.
const forever = int64(1) << 62

// play changes and reads topics at random replicas, as one client, until the context ends.
func (h *recorder) play(ctx context.Context, client int, level consistency.Level) {
	random := rand.New(rand.NewPCG(7, uint64(client)))
	for await.Sleep(ctx, time.Duration(random.IntN(40_000))*time.Microsecond) {
		in := topicInput{topic: fmt.Sprintf("topic-%d", random.IntN(3))}
		// Send no changes to a replica that is cut off. They could take effect at any time, so the
		// checker would accept any read.
		changing, reading := h.replicas[1+random.IntN(2)].Load(), h.replicas[random.IntN(3)].Load()
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		call := h.now()
		switch random.IntN(4) {
		case 0:
			in.kind = fsm.KindCreateTopic
			h.change(ctx, changing, client, in, fsm.CreateTopic(in.topic), call)
		case 1:
			in.kind = fsm.KindDeleteTopic
			h.change(ctx, changing, client, in, fsm.DeleteTopic(in.topic), call)
		default:
			if s, err := reading.reads.ReadFresh(ctx, level, ""); err == nil {
				h.add(client, in, exists(s, in.topic), call, h.now())
			}
		}
		cancel()
	}
}

func (h *recorder) change(ctx context.Context, r *Replica, client int, in topicInput, c fsm.Change, call int64) {
	end := forever
	if err := r.Change(ctx, c); err == nil {
		end = h.now()
	}
	h.add(client, in, nil, call, end)
}

// record runs clients while the leader is twice deposed without noticing. For linearizable reads it also restarts the
// leader in between. It does not for other levels, because the many changes with unknown results could explain a stale
// read.
func record(t *testing.T, level consistency.Level) []porcupine.Operation {
	t.Helper()
	c := newClusterOfTwoLeaders(t)
	h := &recorder{start: time.Now()}
	for i, r := range c.replicas {
		h.replicas[i].Store(r)
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for n := range 8 {
		clients.Go(func() { h.play(ctx, n, level) })
	}
	for n := range 2 {
		old, leader := c.cutOffLeader()
		h.readMissing(ctx, old, leader, n, level)
		h.goesOn(t)
		c.heal()
		killed := c.leader()
		if n > 0 || level != consistency.Linearizable {
			continue
		}
		i := c.index(killed)
		c.cutOff(killed)
		c.stop(i)
		c.heal()
		h.replicas[i].Store(c.start(i))
		c.ready()
	}
	stop()
	clients.Wait()
	return h.history
}

// goesOn waits until the clients have made more reads.
func (h *recorder) goesOn(t *testing.T) {
	t.Helper()
	before := h.reads()
	eventually.True(t, eventually.Soon, "more reads", func() error {
		if n := h.reads() - before; n < 40 {
			return fmt.Errorf("%d were answered", n)
		}
		return nil
	})
}

func (h *recorder) reads() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for _, o := range h.history {
		if o.Input.(topicInput).kind == 0 {
			n++
		}
	}
	return n
}

// readMissing reads a topic at a replica that is cut off and does not have the topic. A
// linearizable read must fail there.
func (h *recorder) readMissing(ctx context.Context, old, leader *Replica, n int, level consistency.Level) {
	const client = 8 // Clients 0 to 7 are busy.
	in := topicInput{topic: fmt.Sprintf("unseen-%d", n), kind: fsm.KindCreateTopic}
	call := h.now()
	if err := leader.Change(ctx, fsm.CreateTopic(in.topic)); err != nil {
		return // A change with an unknown result would explain any read.
	}
	h.add(client, in, nil, call, h.now())
	in.kind = 0
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	call = h.now()
	if s, err := old.reads.ReadFresh(ctx, level, ""); err == nil {
		h.add(client, in, exists(s, in.topic), call, h.now())
	}
}

// Linearizable reads stay linearizable during elections and partitions. TestCheckerRejectsAStaleRead shows that the
// checker would notice a violation.
func TestLinearizable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		if got, history := checked(t, consistency.Linearizable); got != porcupine.Ok {
			t.Errorf("%d operations: %s", len(history), got)
		}
	})
}

// checked records a history and checks it.
func checked(t *testing.T, level consistency.Level) (porcupine.CheckResult, []porcupine.Operation) {
	t.Helper()
	history := record(t, level)
	return porcupine.CheckOperationsTimeout(topicModel, history, time.Minute), history
}

func TestCheckerRejectsAStaleRead(t *testing.T) {
	create := porcupine.Operation{Input: topicInput{"topic", fsm.KindCreateTopic}, Call: 1, Return: 2}
	for at, want := range map[int64]bool{1: true, 3: false} {
		read := porcupine.Operation{ClientId: 1, Input: topicInput{topic: "topic"}, Output: false, Call: at, Return: 4}
		if got := porcupine.CheckOperations(topicModel, []porcupine.Operation{create, read}); got != want {
			t.Errorf("a read from %d: %v", at, got)
		}
	}
}
