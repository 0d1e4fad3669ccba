package partitions

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// randomNsqd simulates an nsqd that creates and deletes topics and channels at random. Like the
// real one, it sends each change to its peers in turn, and after an error it reconnects and
// registers everything (nsqio/nsq, nsqd/lookup.go and lookup_peer.go). It never deletes the topic
// named after itself.
type randomNsqd struct {
	name  string
	peers []*peer
	known *harness.Ledger
	*rand.Rand

	// has maps topics to their channels. Other goroutines may read it once calm is closed.
	has map[string]map[string]bool
	// calm is closed when the nsqd has stopped making changes and only sends PINGs.
	calm chan struct{}
}

// peer is one of an nsqd's lookupd connections. Several addresses model a load balancer.
type peer struct {
	addresses []string
	turn      int
	conn      *nsqdconn.Conn // nil while disconnected
	unplugged bool           // must not reconnect
}

func newRandomNsqd(name string, seed, number uint64, known *harness.Ledger, peers ...*peer) *randomNsqd {
	return &randomNsqd{
		name:  name,
		peers: peers,
		known: known,
		Rand:  rand.New(rand.NewPCG(seed, number)),
		has:   map[string]map[string]bool{"own-" + name: {}},
		calm:  make(chan struct{}),
	}
}

// start runs the nsqd until the test ends. Shortly after busy is canceled, it sends only PINGs.
func (n *randomNsqd) start(t *testing.T, busy context.Context) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		n.broadcast("REGISTER own-" + n.name)
		for busy.Err() == nil {
			n.step()
			harness.Sleep(busy, time.Duration(n.IntN(60))*time.Millisecond)
		}
		n.rest()
		close(n.calm)
		for ctx.Err() == nil {
			n.broadcast("PING")
			harness.Sleep(ctx, harness.FakeNsqdPingInterval)
		}
		for _, p := range n.peers {
			p.disconnect()
		}
	})
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
}

func (n *randomNsqd) step() {
	p := n.peers[n.IntN(len(n.peers))]
	// The odds make connections last for seconds, so that most outlive a partition.
	switch chance := n.IntN(1000); {
	case chance < 350:
		n.register()
	case chance < 550:
		n.unregister()
	case chance < 555:
		p.disconnect() // the next command reconnects
	case chance < 560:
		p.disconnect()
		p.unplugged = !p.unplugged
	default:
		n.broadcast("PING")
	}
}

// rest leaves most nsqds with a single connection and some with none, so that a second connection
// cannot mask lost registrations.
func (n *randomNsqd) rest() {
	keep := n.IntN(len(n.peers))
	if n.IntN(6) == 0 {
		keep = -1
	}
	for i, p := range n.peers {
		if p.unplugged = i != keep && n.IntN(4) > 0; p.unplugged {
			p.disconnect()
		}
	}
}

func (n *randomNsqd) register() {
	topic := fmt.Sprintf("t%d", n.IntN(5))
	if n.has[topic] == nil {
		n.has[topic] = map[string]bool{}
		n.broadcast("REGISTER " + topic)
	}
	if n.IntN(3) > 0 {
		channel := fmt.Sprintf("c%d", n.IntN(3))
		n.has[topic][channel] = true
		n.broadcast("REGISTER " + topic + " " + channel)
	}
}

// unregister deletes one channel, or a topic with all its channels.
func (n *randomNsqd) unregister() {
	topics := slices.Sorted(maps.Keys(n.has))
	topic := topics[n.IntN(len(topics))]
	if strings.HasPrefix(topic, "own-") {
		return
	}
	channels := slices.Sorted(maps.Keys(n.has[topic]))
	whole := len(channels) == 0 || n.IntN(2) == 0
	if !whole {
		channels = channels[:1]
	}
	for _, channel := range channels {
		delete(n.has[topic], channel)
		n.broadcast("UNREGISTER " + topic + " " + channel)
	}
	if whole {
		delete(n.has, topic)
		n.broadcast("UNREGISTER " + topic)
	}
}

// broadcast sends a command to each peer that is plugged in.
func (n *randomNsqd) broadcast(line string) {
	for _, p := range n.peers {
		if p.unplugged {
			continue
		}
		if err := n.command(p, line); err != nil {
			p.disconnect()
			p.turn++
		}
	}
}

func (n *randomNsqd) command(p *peer, line string) error {
	if p.conn == nil {
		if err := n.connect(p); err != nil {
			return err
		}
	}
	return n.send(p, line)
}

func (n *randomNsqd) connect(p *peer) error {
	conn, err := nsqdconn.Open(p.addresses[p.turn%len(p.addresses)])
	if err != nil {
		return err
	}
	conn.Timeout = harness.FakeNsqdTimeout
	p.conn = conn
	if text, err := conn.Identify(nsqdconn.Identity(n.name, 4150, 4151)); err != nil || strings.HasPrefix(text, "E_") {
		return fmt.Errorf("identify: %q, %w", text, err)
	}
	for _, r := range n.registrations() {
		if err := n.send(p, "REGISTER "+r); err != nil {
			return err
		}
	}
	return nil
}

// send sends one command and records the outcome in the ledger. Like nsqd, it ignores E_PENDING.
func (n *randomNsqd) send(p *peer, line string) error {
	registration, registers := strings.CutPrefix(line, "REGISTER ")
	if registers {
		n.known.Attempted(registration)
	}
	response, err := p.conn.Command(line)
	if err != nil {
		return err
	}
	switch {
	case response == "OK" && registers:
		n.known.Acknowledged(registration)
	case response == "OK", strings.HasPrefix(response, "E_PENDING"):
	case strings.HasPrefix(response, "E_UNAVAILABLE"):
		return fmt.Errorf("%s: %s", line, response)
	default:
		n.known.Fail(fmt.Errorf("%s at %s: %s: answered %q", n.name, p.conn.RemoteAddr(), line, response))
	}
	return nil
}

func (p *peer) disconnect() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// registrations returns the arguments of the REGISTERs that the nsqd sends on a new connection.
func (n *randomNsqd) registrations() []string {
	var all []string
	for topic, channels := range n.has {
		if len(channels) == 0 {
			all = append(all, topic)
		}
		for channel := range channels {
			all = append(all, topic+" "+channel)
		}
	}
	slices.Sort(all)
	return all
}

// plugged returns the number of connections that the nsqd should have.
func (n *randomNsqd) plugged() int {
	count := 0
	for _, p := range n.peers {
		if !p.unplugged {
			count++
		}
	}
	return count
}

// rows returns the keys in /debug under which the nsqd's sessions must be listed.
func (n *randomNsqd) rows() []string {
	rows := []string{"client::"}
	for topic, channels := range n.has {
		rows = append(rows, "topic:"+topic+":")
		for channel := range channels {
			rows = append(rows, "channel:"+topic+":"+channel)
		}
	}
	return rows
}
