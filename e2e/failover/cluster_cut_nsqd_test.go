package failover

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

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// restless is an nsqd that makes and deletes topics and channels at random. It sends each change to its peers one after
// another, and after an error it connects again and registers everything (nsqio/nsq, nsqd/lookup.go and
// lookup_peer.go). It always keeps its own topic.
type restless struct {
	name  string
	peers []*peer
	known *harness.Ledger
	*rand.Rand

	has  map[string]map[string]bool // channels by topic; read only after calm is closed
	calm chan struct{}              // closed when it only sends PINGs
}

// peer is a connection to an nsqlookupd, which the nsqd knows by one address or by several.
type peer struct {
	addresses []string
	turn      int
	conn      *harness.Conn // nil while there is none
	unplugged bool          // it must not connect again
}

func newRestless(name string, seed, number uint64, known *harness.Ledger, peers ...*peer) *restless {
	return &restless{
		name:  name,
		peers: peers,
		known: known,
		Rand:  rand.New(rand.NewPCG(seed, number)),
		has:   map[string]map[string]bool{"own-" + name: {}},
		calm:  make(chan struct{}),
	}
}

// start runs the nsqd until the test ends. Soon after busy ends, the nsqd only sends PINGs.
func (n *restless) start(t *testing.T, busy context.Context) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		n.tell("REGISTER own-" + n.name)
		for busy.Err() == nil {
			n.step()
			harness.Sleep(busy, time.Duration(n.IntN(60))*time.Millisecond)
		}
		n.rest()
		close(n.calm)
		for ctx.Err() == nil {
			n.tell("PING")
			harness.Sleep(ctx, harness.FakeNsqdPingInterval)
		}
		for _, p := range n.peers {
			p.hangUp()
		}
	})
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
}

func (n *restless) step() {
	p := n.peers[n.IntN(len(n.peers))]
	switch chance := n.IntN(1000); { // connections live for seconds, so that most are longer than a cut
	case chance < 350:
		n.register()
	case chance < 550:
		n.unregister()
	case chance < 555:
		p.hangUp() // the next command connects again
	case chance < 560:
		p.hangUp()
		p.unplugged = !p.unplugged
	default:
		n.tell("PING")
	}
}

// rest leaves most nsqds one connection, and some none. So their registrations must stay without a second connection.
func (n *restless) rest() {
	keep := n.IntN(len(n.peers))
	if n.IntN(6) == 0 {
		keep = -1
	}
	for i, p := range n.peers {
		if p.unplugged = i != keep && n.IntN(4) > 0; p.unplugged {
			p.hangUp()
		}
	}
}

func (n *restless) register() {
	topic := fmt.Sprintf("t%d", n.IntN(5))
	if n.has[topic] == nil {
		n.has[topic] = map[string]bool{}
		n.tell("REGISTER " + topic)
	}
	if n.IntN(3) > 0 {
		channel := fmt.Sprintf("c%d", n.IntN(3))
		n.has[topic][channel] = true
		n.tell("REGISTER " + topic + " " + channel)
	}
}

// unregister deletes a channel, or a topic after its channels.
func (n *restless) unregister() {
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
		n.tell("UNREGISTER " + topic + " " + channel)
	}
	if whole {
		delete(n.has, topic)
		n.tell("UNREGISTER " + topic)
	}
}

// tell sends a line to each peer.
func (n *restless) tell(line string) {
	for _, p := range n.peers {
		if p.unplugged {
			continue
		}
		if err := n.command(p, line); err != nil {
			p.hangUp()
			p.turn++
		}
	}
}

func (n *restless) command(p *peer, line string) error {
	if p.conn == nil {
		if err := n.connect(p); err != nil {
			return err
		}
	}
	return n.say(p, line)
}

func (n *restless) connect(p *peer) error {
	conn, err := harness.Open(p.addresses[p.turn%len(p.addresses)])
	if err != nil {
		return err
	}
	conn.Timeout = harness.FakeNsqdTimeout
	p.conn = conn
	if text, err := conn.Identify(harness.Identity(n.name, 4150, 4151)); err != nil || strings.HasPrefix(text, "E_") {
		return fmt.Errorf("identify: %q, %w", text, err)
	}
	for _, r := range n.registrations() {
		if err := n.say(p, "REGISTER "+r); err != nil {
			return err
		}
	}
	return nil
}

// say sends one line. nsqds ignore the answer that a change is not committed yet.
func (n *restless) say(p *peer, line string) error {
	registration, registers := strings.CutPrefix(line, "REGISTER ")
	if registers {
		n.known.Attempted(registration)
	}
	answer, err := p.conn.Command(line)
	if err != nil {
		return err
	}
	switch {
	case answer == "OK" && registers:
		n.known.Acknowledged(registration)
	case answer == "OK", strings.HasPrefix(answer, "E_PENDING"):
	case strings.HasPrefix(answer, "E_UNAVAILABLE"):
		return fmt.Errorf("%s: %s", line, answer)
	default:
		n.known.Fail(fmt.Errorf("%s at %s: %s: answered %q", n.name, p.conn.RemoteAddr(), line, answer))
	}
	return nil
}

func (p *peer) hangUp() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// registrations returns the lines that it sends on a new connection.
func (n *restless) registrations() []string {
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

// plugged returns how many connections it must have.
func (n *restless) plugged() int {
	count := 0
	for _, p := range n.peers {
		if !p.unplugged {
			count++
		}
	}
	return count
}

// rows returns the keys of /debug that must list its sessions.
func (n *restless) rows() []string {
	rows := []string{"client::"}
	for topic, channels := range n.has {
		rows = append(rows, "topic:"+topic+":")
		for channel := range channels {
			rows = append(rows, "channel:"+topic+":"+channel)
		}
	}
	return rows
}
