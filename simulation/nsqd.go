package simulation

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/simnet"
)

// pingInterval is how often nsqd pings its lookupds.
const pingInterval = 15 * time.Second

// Nsqd models how nsqd treats its lookupds. It sends each change and each PING to one lookupd after another. After
// an error it closes that connection, reconnects when it has another command to send, and then registers everything
// again.
//
// It carries no messages and does not ask lookupds for the channels of a new topic. Its HTTP API has only /ping,
// /topic/create and /channel/create.
type Nsqd struct {
	Machine *simnet.Machine

	world   *World
	process *simnet.Process
	stop    context.CancelFunc
	stopped chan struct{}
	// wake signals the lookup loop that commands may be queued.
	wake chan struct{}

	mu sync.Mutex
	// registered holds "topic" for each topic and "topic channel" for each channel.
	registered map[string]bool
	queue      []string
	lookupds   []string
	// acknowledged is the function given to OnAcknowledged, or nil.
	acknowledged func(lookupd, command string)
}

// StartNsqd starts an nsqd on a machine. Its broadcast address is the machine's hostname. The lookupds
// argument holds TCP addresses, such as those from Replica.TCPAddress.
func (w *World) StartNsqd(m *simnet.Machine, lookupds ...string) *Nsqd {
	w.Logf("start nsqd %s with %v", m.Name(), lookupds)
	n := &Nsqd{
		Machine:    m,
		world:      w,
		process:    m.NewProcess(),
		stopped:    make(chan struct{}),
		wake:       make(chan struct{}, 1),
		registered: make(map[string]bool),
		lookupds:   lookupds,
	}
	listener, err := n.process.Listen("tcp", fmt.Sprint(":", nsqdHTTPPort))
	w.Must(err)
	var ctx context.Context
	ctx, n.stop = context.WithCancel(w.ctx)
	server := &http.Server{Handler: n.handler(), ReadHeaderTimeout: requestTimeout}
	w.Go(func(context.Context) { _ = server.Serve(listener) })
	w.Go(func(context.Context) {
		defer close(n.stopped)
		defer func() { _ = server.Close() }()
		n.run(ctx)
	})
	return n
}

// TCPAddresses returns the addresses to give an nsqd that connects to every replica.
func (c Cluster) TCPAddresses() []string {
	var addresses []string
	for _, r := range c {
		addresses = append(addresses, r.TCPAddress())
	}
	return addresses
}

// Name returns the nsqd's broadcast address.
func (n *Nsqd) Name() string { return n.Machine.Name() }

// Stop closes the nsqd's connections, as SIGTERM does. To make it vanish silently, power its machine off first.
func (n *Nsqd) Stop() {
	n.world.Logf("stop nsqd %s", n.Name())
	n.stop()
	<-n.stopped
}

// Create creates a topic and, unless channel is "", one of its channels. As in the real nsqd, the lookupds are
// notified in the background.
func (n *Nsqd) Create(topic, channel string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range []string{topic, strings.TrimSpace(topic + " " + channel)} {
		if !n.registered[name] {
			n.registered[name] = true
			n.enqueue("REGISTER " + name)
		}
	}
}

// Delete deletes a channel or, if channel is "", a topic with all its channels.
func (n *Nsqd) Delete(topic, channel string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	target := strings.TrimSpace(topic + " " + channel)
	// The reverse order puts a topic's channels before the topic.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(n.registered))) {
		if name == target || strings.HasPrefix(name, target+" ") {
			delete(n.registered, name)
			n.enqueue("UNREGISTER " + name)
		}
	}
}

// SetLookupds replaces the nsqd's lookupds, as a PUT to /config/nsqlookupd_tcp_addresses does.
func (n *Nsqd) SetLookupds(addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lookupds = addresses
	n.enqueue("PING")
}

// OnAcknowledged makes the nsqd call f whenever a lookupd has accepted a command. The nsqd sends nothing
// until f returns.
func (n *Nsqd) OnAcknowledged(f func(lookupd, command string)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.acknowledged = f
}

// Registrations returns "topic" for each topic and "topic channel" for each channel, sorted.
func (n *Nsqd) Registrations() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.registered))
}

// enqueue queues a command for the lookup loop. The caller must hold n.mu.
func (n *Nsqd) enqueue(command string) {
	n.queue = append(n.queue, command)
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// run is nsqd's lookup loop.
func (n *Nsqd) run(ctx context.Context) {
	// sessions holds the open connections by address.
	sessions := make(map[string]*Session)
	keepOnly := func(addresses []string) {
		for address, s := range sessions {
			if s != nil && !slices.Contains(addresses, address) {
				s.Close()
				delete(sessions, address)
			}
		}
	}
	defer keepOnly(nil)
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for commands := []string{"PING"}; ; {
		n.mu.Lock()
		lookupds := n.lookupds
		n.mu.Unlock()
		keepOnly(lookupds)
		for _, command := range commands {
			for _, address := range lookupds {
				sessions[address] = n.send(ctx, sessions[address], address, command)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			commands = []string{"PING"}
		case <-n.wake:
			n.mu.Lock()
			commands = n.queue
			n.queue = nil
			n.mu.Unlock()
		}
	}
}

// send sends commands to one lookupd, connecting first if s is nil. The result is the open session,
// or nil after an error.
func (n *Nsqd) send(ctx context.Context, s *Session, address string, commands ...string) *Session {
	if s == nil {
		var err error
		if s, err = Identify(ctx, n.process.Host(), address); err != nil {
			n.logError(ctx, address, err)
			return nil
		}
		var again []string
		for _, name := range n.Registrations() {
			again = append(again, "REGISTER "+name)
		}
		commands = append(again, commands...)
	}
	n.mu.Lock()
	acknowledged := n.acknowledged
	n.mu.Unlock()
	for _, command := range commands {
		if err := s.Command(command); err != nil {
			n.logError(ctx, address, err)
			s.Close()
			return nil
		}
		if acknowledged != nil {
			acknowledged(address, command)
		}
	}
	return s
}

func (n *Nsqd) logError(ctx context.Context, address string, err error) {
	if ctx.Err() == nil {
		n.world.log.add(n.world.Elapsed(), n.Name(), fmt.Sprintf("lookupd %s: %v", address, err))
	}
}

func (n *Nsqd) handler() http.Handler {
	create := func(_ http.ResponseWriter, r *http.Request) {
		n.Create(r.URL.Query().Get("topic"), r.URL.Query().Get("channel"))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ping", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, "OK") })
	mux.HandleFunc("POST /topic/create", create)
	mux.HandleFunc("POST /channel/create", create)
	return mux
}
