package search

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	clients = 3
	// operationsPerTopic bounds the cost of checking a topic's operations for linearizability.
	operationsPerTopic = 20
	// The clients are busiest just after a step has begun, when races are most likely.
	busyTime  = 1500 * time.Millisecond
	busyPause = 250 * time.Millisecond
	idlePause = 3 * time.Second
	// operationTimeout is longer than a replica takes to fail a change or a read.
	operationTimeout = 8 * time.Second
)

// workload holds the clients of a group and the records of their operations. The records must form one
// unbroken history, so a recovery or a restore ends the workload.
type workload struct {
	group *group
	// prefix begins the names of the workload's topics.
	prefix  string
	records *history.Run
	ctx     context.Context
	// abandon ends the workload without its final reads. Its records are still checked.
	abandon context.CancelFunc
	paused  bool
	// startedOps counts the operations started so far. activeClients counts the clients that are
	// still running.
	startedOps    int
	activeClients int
	// watched holds the topics that the watcher has received.
	watched map[string]bool
}

// startWorkload replaces the group's workload.
func (g *group) startWorkload() {
	if g.workload != nil {
		g.workload.abandon()
	}
	w := &workload{
		group:         g,
		prefix:        fmt.Sprintf("t%d-", len(g.histories)),
		records:       new(history.Run),
		activeClients: clients,
		watched:       make(map[string]bool),
	}
	w.ctx, w.abandon = context.WithCancel(g.ctx)
	g.workload = w
	g.histories = append(g.histories, w.records)
	for i := range clients {
		g.spawn(func() { w.poll(fmt.Sprint("client-", i+1)) })
	}
	g.spawn(w.churn)
	if g.setup.Watch {
		g.spawn(w.watch)
	}
}

func (w *workload) pause() { w.paused = true }

func (w *workload) topic(n int) string { return fmt.Sprint(w.prefix, n) }

// rest waits until a client's next action, and reports whether the workload is still running.
func (w *workload) rest(r *rand.Rand) bool {
	for {
		pause := idlePause
		if time.Since(w.group.lastStep) < busyTime || w.group.isQuiet() {
			pause = busyPause
		}
		w.group.sleep(time.Duration(r.Int64N(int64(pause))))
		if running := !w.paused && w.ctx.Err() == nil; !running || !w.group.isQuiet() {
			return running
		}
	}
}

// churn keeps the nsqds busy.
func (w *workload) churn() {
	g := w.group
	for r := g.random(w.prefix + "nsqds"); w.rest(r); {
		if live := g.nsqdsWhere((*nsqd).isLive); len(live) > 0 {
			pick(r, live...).churn(r)
		}
	}
}

// poll changes and reads topics at random replicas.
func (w *workload) poll(client string) {
	g := w.group
	defer func() { w.activeClients-- }()
	r := g.random(w.prefix + client)
	known := make(map[string]uint64)
	for w.rest(r) {
		// Skip obsolete replicas, because they belong to an abandoned cluster with a different
		// history.
		candidates := g.nodesWhere(func(n *node) bool { return n.Running() && !n.isObsolete() })
		if len(candidates) == 0 {
			continue
		}
		topic := w.topic(w.startedOps / operationsPerTopic)
		w.startedOps++
		o := history.Draw(r, known[topic])
		o.Client = client
		o.Topic = topic
		at := pick(r, candidates...)
		if o.AfterIndex > 0 {
			w.activeClients++
			poll := o // perform fills in o meanwhile.
			g.spawn(func() { w.wake(poll, at, g.random(fmt.Sprint(client, poll.Topic, poll.AfterIndex))) })
		}
		g.perform(w.ctx, at, &o)
		w.records.Operations = append(w.records.Operations, o)
		if o.Response != nil && o.Response.Exists {
			known[topic] = max(known[topic], o.Response.Index)
		}
	}
}

// wake changes the topic of a long poll, and then reads it at the replica where the poll waits. Once that read
// has seen the change, the poll must return.
func (w *workload) wake(poll history.Operation, at *node, r *rand.Rand) {
	g := w.group
	defer func() { w.activeClients-- }()
	g.sleep(time.Duration(r.Int64N(int64(busyPause))))
	change := pick(r, history.CreateChannel, history.DeleteChannel, history.DeleteTopic)
	operations := []history.Operation{{Action: change}, {Action: history.Lookup}}
	if change != history.DeleteTopic {
		operations[0].Channel = fmt.Sprint("c", r.IntN(history.ChannelsOfTopic))
	}
	w.startedOps++
	client := fmt.Sprint("waker-", w.startedOps)
	for _, o := range operations {
		if w.ctx.Err() != nil || at.retired || at.isObsolete() {
			return
		}
		o.Client = client
		o.Topic = poll.Topic
		g.perform(w.ctx, at, &o)
		w.records.Operations = append(w.records.Operations, o)
	}
}

// perform sends an operation to a node and fills in the response.
func (g *group) perform(ctx context.Context, at *node, o *history.Operation) {
	method, target := o.Request()
	o.Replica = at.Name()
	life := at.life.Load()
	g.block(func() {
		ctx, cancel := context.WithTimeout(ctx, operationTimeout)
		defer cancel()
		began := time.Now()
		o.Start = g.Elapsed()
		response, err := at.Do(ctx, method, target, nil)
		o.End = g.Elapsed()
		if err != nil {
			o.Message = err.Error()
			return
		}
		o.SetResponse(response.Code, response.Header, response.Body)
		if o.Response != nil {
			g.checkFreshness(at, began, response.Header)
		}
	})
	if life != at.life.Load() { // Either process may have responded, so the operation matches no other.
		life = g.lives.Add(1)
	}
	o.Life = int(life)
	if o.Action.Changes() && o.Status == http.StatusOK {
		at.noteCommit()
	}
}

// watch follows /watch, and resumes at a random replica every few seconds.
func (w *workload) watch() {
	const streamLife = 8 * time.Second
	g := w.group
	r := g.random(w.prefix + "watcher")
	var last string
	for stream := 1; w.ctx.Err() == nil; stream++ {
		g.sleep(500 * time.Millisecond)
		members := g.members()
		if len(members) == 0 {
			continue
		}
		at := pick(r, members...)
		g.block(func() {
			ctx, cancel := context.WithTimeout(w.ctx, streamLife)
			defer cancel()
			at.Watch(ctx, last, func(e history.Event) {
				g.turn.Lock()
				defer g.turn.Unlock()
				last = e.ID
				if e.Topic == "" || strings.HasPrefix(e.Topic, w.prefix) {
					e.Client = "watcher"
					e.Replica = at.Name()
					e.Stream = stream
					e.At = g.Elapsed()
					w.records.Events = append(w.records.Events, e)
					w.watched[e.Topic] = true
				}
			})
		})
	}
}

// finish ends a paused workload with a linearizable read of each topic, which shows whether anything
// was lost. Every replica must accept a write first. That write also flushes the changes in the
// replica's journal.
func (w *workload) finish() error {
	g := w.group
	defer w.abandon()
	var marker string
	err := g.await(convergeWithin, func() error {
		if w.activeClients > 0 {
			return errors.New("a client is still waiting for a response")
		}
		for _, n := range g.nodes {
			marker = w.prefix + "end-" + n.Name()
			if _, err := n.request(http.MethodPost, "/topic/create?topic="+marker, nil); err != nil {
				return fmt.Errorf("write at %s: %w", n, err)
			}
		}
		return nil
	})
	if err != nil || w.ctx.Err() != nil {
		return err
	}
	err = g.await(convergeWithin, func() error {
		if g.setup.Watch && !w.watched[marker] {
			return fmt.Errorf("the watcher has not received %s", marker)
		}
		return nil
	})
	for i := 0; err == nil && i*operationsPerTopic < w.startedOps; i++ {
		err = g.await(convergeWithin, func() error { return w.readFinally(w.topic(i)) })
	}
	return err
}

func (w *workload) readFinally(topic string) error {
	g := w.group
	o := history.Operation{Client: "final", Action: history.Lookup, Topic: topic, Level: "linearizable", Final: true}
	g.perform(w.ctx, pick(g.Rand, g.nodes...), &o)
	if o.Response == nil {
		return fmt.Errorf("read %s at %s: %d %s", topic, o.Replica, o.Status, o.Message)
	}
	w.records.Operations = append(w.records.Operations, o)
	if g.setup.Watch {
		end := history.Event{Client: "watcher", Kind: "end", At: o.End, Topic: topic, Channels: o.Response.Channels}
		if o.Response.Exists {
			end.Index = o.Response.Index
		}
		w.records.Events = append(w.records.Events, end)
	}
	return nil
}
