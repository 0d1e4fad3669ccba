package scenario

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// session is the connection of an nsqd with a replica.
type session interface {
	Register(topic, channel string) (pending bool, err error)
	Ping()
	Close()
	Detach()
}

// nsqd is an nsqd of a story.
type nsqd struct {
	name    string
	at      map[string]session // by the name of the replica
	topics  []string
	evicted map[string]chan struct{} // closed when the replica sends it away
}

func (n *nsqd) info() fsm.ProducerInfo {
	return fsm.ProducerInfo{
		RemoteAddress:    "10.0.0.1:50000",
		Hostname:         n.name,
		BroadcastAddress: "nsqd-" + n.name,
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}
}

// nsqd returns the nsqd with that name.
func (w *world) nsqd(name string) *nsqd {
	if w.nsqds[name] == nil {
		w.nsqds[name] = &nsqd{name: name, at: make(map[string]session), evicted: make(map[string]chan struct{})}
	}
	return w.nsqds[name]
}

// connect does the same as register, and sends a PING.
func (w *world) connect(name, at, topic string) error {
	if err := w.register(name, at, topic); err != nil {
		return err
	}
	w.nsqd(name).at[at].Ping()
	return nil
}

// register opens a session of an nsqd with a replica unless there is one, and registers a topic there.
func (w *world) register(name, at, topic string) error {
	n, r := w.nsqd(name), w.replica(at)
	if r == nil {
		return fmt.Errorf("%s does not run", at)
	}
	if n.at[at] == nil {
		gone, once := make(chan struct{}), sync.Once{}
		s, err := r.OpenSession(n.info(), func() { once.Do(func() { close(gone) }) })
		if err != nil {
			return err
		}
		n.at[at], n.evicted[at] = s, gone
	}
	n.topics = append(n.topics, topic)
	if pending, err := n.at[at].Register(topic, "channel"); pending || err != nil {
		return fmt.Errorf("register %s: pending %v: %w", topic, pending, err)
	}
	return nil
}

// hangUp closes the connections of an nsqd, and returns nil when it is unlisted. A replica that was
// busy for a second cannot know who has closed a connection, and keeps an orphan. Then the nsqd
// comes back and hangs up again.
func (w *world) hangUp(name string) error {
	n := w.nsqd(name)
	for at, s := range n.at {
		s.Close()
		delete(n.at, at)
	}
	if err := w.agree(); err != nil {
		return err
	}
	l, err := w.leader()
	if err != nil {
		return err
	}
	s, err := l.Read(w.t.Context(), "")
	if err != nil || !strings.Contains(string(s.Nodes()), n.info().BroadcastAddress) {
		return err
	}
	return errors.Join(errors.New("an orphan is left"), w.connect(name, l.Name(), n.topics[0]))
}

// hangUpAt closes the connection of an nsqd to one replica.
func (w *world) hangUpAt(name, at string) error {
	n := w.nsqd(name)
	if n.at[at] == nil {
		return fmt.Errorf("%s is not connected to %s", name, at)
	}
	n.at[at].Close()
	delete(n.at, at)
	return nil
}

// breakAt ends the connection of an nsqd to one replica as a fault of the network does.
func (w *world) breakAt(name, at string) error {
	n := w.nsqd(name)
	if n.at[at] == nil {
		return fmt.Errorf("%s is not connected to %s", name, at)
	}
	n.at[at].Detach()
	delete(n.at, at)
	return nil
}

// awaitEviction waits until a replica sends an nsqd away, and ends that connection.
func (w *world) awaitEviction(at, name string) error {
	n := w.nsqd(name)
	select {
	case <-n.evicted[at]:
	default:
		return fmt.Errorf("%s keeps %s", at, name)
	}
	n.at[at].Detach()
	delete(n.at, at)
	return nil
}

// lists returns an error unless each running replica lists, or does not list, the nsqd as a producer of the topic.
func (w *world) lists(name, topic string, want bool) error {
	return listsAt(w.t.Context(), w.running(), name, topic, want)
}

func listsAt(ctx context.Context, replicas []*cluster.Replica, name, topic string, want bool) error {
	for _, r := range replicas {
		s, err := r.Read(ctx, "")
		if err != nil {
			return fmt.Errorf("%s: %w", r.Name(), err)
		}
		if listed(s, name, topic) != want {
			return fmt.Errorf("%s lists %s", r.Name(), listings(s))
		}
	}
	return nil
}

func listed(s *fsm.State, name, topic string) bool {
	body, ok := s.Lookup(topic)
	return ok && strings.Contains(string(body), fmt.Sprintf(`"nsqd-%s"`, name))
}

// watch checks until the end of the story that each replica that has caught up lists an nsqd.
func (w *world) watch(name, topic string) {
	ctx, stop := context.WithCancel(w.t.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		for await.Sleep(ctx, 5*time.Millisecond) {
			for _, r := range w.running() {
				if s, err := r.Read(ctx, ""); err == nil && s.Index() > 0 && !listed(s, name, topic) {
					w.t.Errorf("%s does not list %s any more", r.Name(), name)
					return
				}
			}
		}
	})
	w.end = append(w.end, func() { stop(); watching.Wait() })
}

// listings returns all answers that clients can get from a state.
func listings(s *fsm.State) string {
	text := string(s.Topics()) + string(s.Nodes()) + string(s.Channels(fsm.AllTopics))
	all, _ := s.Lookup(fsm.AllTopics)
	return text + string(all)
}

// agree returns an error unless all running replicas have applied the same entries and give the same answers.
func (w *world) agree() error {
	var first *fsm.State
	for _, r := range w.running() {
		s, err := r.Read(w.t.Context(), "")
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", r.Name(), err)
		case first == nil:
			first = s
		case s.Index() != first.Index():
			return fmt.Errorf("%s is at entry %d, others at %d", r.Name(), s.Index(), first.Index())
		case s.Fingerprint() != first.Fingerprint() || listings(s) != listings(first):
			w.t.Fatalf("at one entry %s lists\n%s, others\n%s", r.Name(), listings(s), listings(first))
		}
	}
	return nil
}
