package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// PingInterval is how often nsqd pings its lookupds.
const PingInterval = 15 * time.Second

// Nsqd models how nsqd treats its lookupds. One loop sends each change and each PING to one lookupd after another,
// and waits up to a second for each response. It ignores what a response says. If there is none, it closes that
// connection, reconnects when it has another command to send, and then registers everything again.
//
// It only counts messages, and its HTTP API has only what repairs and deletions need; see nsqdhttp.go.
type Nsqd struct {
	Machine *simnet.Machine

	world   *World
	name    string
	process *simnet.Process
	stop    context.CancelFunc
	stopped chan struct{}
	// wake signals the lookup loop that it may have work.
	wake chan struct{}

	mu sync.Mutex
	// registered holds "topic" for each topic and "topic channel" for each channel.
	registered map[string]bool
	messages   map[string]Messages
	intercept  func(r *http.Request, serve func())
	// queue holds the commands that have not been sent to every lookupd yet.
	queue    []string
	lookupds []string
	// httpAddresses maps a lookupd's TCP address to the HTTP address in its IDENTIFY response.
	httpAddresses map[string]string
	hung          bool
	observe       func(Exchange)
}

// Exchange is one command of an nsqd to one lookupd.
type Exchange struct {
	// Lookupd is the TCP address that the nsqd was given.
	Lookupd string
	// Peer is the IP address of the connection. It is invalid after a failed attempt to connect.
	Peer netip.Addr
	// Command is a line such as "REGISTER orders", or "IDENTIFY" for an attempt to connect.
	Command string
	Began   time.Time
	// Err is nil if the lookupd has accepted the command.
	Err error
	// Disconnected is true if the error has left the nsqd without a connection.
	Disconnected bool
	// Reconnecting is true if the nsqd still has to register names again on this connection.
	Reconnecting bool
}

// StartNsqd starts an nsqd on a machine. Its broadcast address is the machine's hostname. lookupds
// holds TCP addresses, such as those from Replica.TCPAddress. To save tests the wait for the first
// PING, the nsqd pings these lookupds at once.
func (w *World) StartNsqd(m *simnet.Machine, lookupds ...string) *Nsqd {
	w.Logf("start nsqd %s with %v", m.Name(), lookupds)
	n := w.newNsqd(m, m.Name())
	if len(lookupds) > 0 {
		n.lookupds = lookupds
		n.Ping()
	}
	listener, err := n.process.Listen("tcp", fmt.Sprint(":", nsqdHTTPPort))
	w.Must(err)
	server := &http.Server{Handler: n.handler(), ReadHeaderTimeout: requestTimeout}
	w.Go(func(context.Context) { _ = server.Serve(listener) })
	n.start(func() { _ = server.Close() })
	return n
}

// StartTwin starts a second lookup loop on the nsqd's machine, which identifies as the same nsqd. The twin
// shows what the nsqd would have done with other lookupds. It starts without lookupds and registrations.
func (n *Nsqd) StartTwin() *Nsqd {
	twin := n.world.newNsqd(n.Machine, "twin of "+n.name)
	twin.start(func() {})
	return twin
}

func (w *World) newNsqd(m *simnet.Machine, name string) *Nsqd {
	return &Nsqd{
		Machine:       m,
		world:         w,
		name:          name,
		process:       m.NewProcess(),
		stopped:       make(chan struct{}),
		wake:          make(chan struct{}, 1),
		registered:    make(map[string]bool),
		messages:      make(map[string]Messages),
		intercept:     func(_ *http.Request, serve func()) { serve() },
		httpAddresses: make(map[string]string),
		observe:       func(Exchange) {},
	}
}

// start runs the lookup loop, and calls cleanUp when the loop has ended.
func (n *Nsqd) start(cleanUp func()) {
	var ctx context.Context
	ctx, n.stop = context.WithCancel(n.world.ctx)
	n.world.Go(func(context.Context) {
		defer close(n.stopped)
		defer cleanUp()
		n.run(ctx)
	})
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
	n.world.Logf("stop nsqd %s", n.name)
	n.stop()
	<-n.stopped
}

// SetHung stops or resumes the lookup loop. A hung nsqd keeps its connections open, but sends nothing.
func (n *Nsqd) SetHung(hung bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hung = hung
	n.signal()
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
	n.deliver(topic)
}

// Delete deletes a channel or, if channel is "", a topic with all its channels. It unregisters the topic last.
func (n *Nsqd) Delete(topic, channel string) { n.DeleteInOrder(topic, channel, nil) }

// DeleteInOrder is like Delete, but permutes the UNREGISTERs, which the real nsqd sends in any order. It ignores a
// permutation of another length than the number of deleted names.
func (n *Nsqd) DeleteInOrder(topic, channel string, permutation []int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	target := strings.TrimSpace(topic + " " + channel)
	var deleted []string
	// The reverse order puts a topic's channels before the topic.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(n.registered))) {
		if name == target || strings.HasPrefix(name, target+" ") {
			delete(n.registered, name)
			delete(n.messages, name)
			delete(n.messages[topic].Received, channel)
			deleted = append(deleted, name)
		}
	}
	for i, name := range deleted {
		if len(permutation) == len(deleted) {
			name = deleted[permutation[i]]
		}
		n.enqueue("UNREGISTER " + name)
	}
}

// SetLookupds replaces the nsqd's lookupds, as a PUT to /config/nsqlookupd_tcp_addresses does.
func (n *Nsqd) SetLookupds(addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lookupds = addresses
	n.signal()
}

// Ping sends a PING ahead of time, which also makes the nsqd reconnect.
func (n *Nsqd) Ping() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.enqueue("PING")
}

// Observe makes the nsqd call f after each command. The nsqd sends nothing until f returns.
func (n *Nsqd) Observe(f func(Exchange)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.observe = f
}

// Registrations returns "topic" for each topic and "topic channel" for each channel, sorted.
func (n *Nsqd) Registrations() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.registered))
}

// Queued reports whether a command has yet to be sent to some lookupd.
func (n *Nsqd) Queued(command string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.queue, command)
}

// Backlog returns the number of commands that have yet to be sent to some lookupd.
func (n *Nsqd) Backlog() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.queue)
}

// enqueue queues a command for the lookup loop. The caller must hold n.mu.
func (n *Nsqd) enqueue(command string) {
	n.queue = append(n.queue, command)
	n.signal()
}

func (n *Nsqd) signal() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// run is nsqd's lookup loop.
func (n *Nsqd) run(ctx context.Context) {
	// sessions has an entry for each lookupd, which is nil while there is no connection.
	sessions := make(map[string]*Session)
	defer n.reconfigure(ctx, sessions, nil)
	ticker := time.NewTicker(PingInterval)
	defer ticker.Stop()
	for pingDue := false; ctx.Err() == nil; {
		select {
		case <-ticker.C:
			pingDue = true
		default:
		}
		n.mu.Lock()
		lookupds, queue, hung := n.lookupds, n.queue, n.hung
		n.mu.Unlock()
		broadcast := func(command string) {
			for _, address := range lookupds {
				sessions[address] = n.send(ctx, sessions[address], address, command)
			}
		}
		if !hung {
			n.reconfigure(ctx, sessions, lookupds)
		}
		switch {
		case !hung && pingDue:
			pingDue = false
			broadcast("PING")
		case !hung && len(queue) > 0:
			broadcast(queue[0])
			n.mu.Lock()
			n.queue = n.queue[1:]
			n.mu.Unlock()
		default:
			select {
			case <-ctx.Done():
			case <-n.wake:
			case <-ticker.C:
				pingDue = true
			}
		}
	}
}

// reconfigure disconnects from the lookupds that are not listed, and connects to the new ones.
func (n *Nsqd) reconfigure(ctx context.Context, sessions map[string]*Session, lookupds []string) {
	for _, address := range slices.Sorted(maps.Keys(sessions)) {
		if slices.Contains(lookupds, address) {
			continue
		}
		if s := sessions[address]; s != nil {
			s.Close()
		}
		delete(sessions, address)
		n.mu.Lock()
		delete(n.httpAddresses, address)
		n.mu.Unlock()
	}
	for _, address := range lookupds {
		if _, known := sessions[address]; !known {
			sessions[address] = n.connect(ctx, address)
		}
	}
}

// send sends a command to one lookupd, connecting first if s is nil. It returns the open session, or nil.
func (n *Nsqd) send(ctx context.Context, s *Session, address, command string) *Session {
	if s == nil {
		s = n.connect(ctx, address)
	}
	return n.exchange(ctx, s, Exchange{Lookupd: address, Command: command})
}

// connect identifies at a lookupd and registers everything. It returns the open session, or nil.
func (n *Nsqd) connect(ctx context.Context, address string) *Session {
	began := time.Now()
	s, err := Identify(ctx, n.process.Host(), address)
	// nsqd registers a topic only through its channels, if it has any.
	names := n.Registrations()
	var commands []string
	for i, name := range names {
		if i+1 == len(names) || !strings.HasPrefix(names[i+1], name+" ") {
			commands = append(commands, "REGISTER "+name)
		}
	}
	var peer netip.Addr
	if err == nil {
		peer = s.peer()
	}
	n.report(ctx, Exchange{
		Lookupd:      address,
		Peer:         peer,
		Command:      "IDENTIFY",
		Began:        began,
		Err:          err,
		Disconnected: err != nil,
		Reconnecting: len(commands) > 0,
	})
	if err != nil {
		return nil
	}
	var info struct {
		BroadcastAddress string `json:"broadcast_address"`
		HTTPPort         int    `json:"http_port"`
	}
	if json.Unmarshal([]byte(s.response), &info) == nil {
		n.mu.Lock()
		n.httpAddresses[address] = net.JoinHostPort(info.BroadcastAddress, strconv.Itoa(info.HTTPPort))
		n.mu.Unlock()
	}
	for i, command := range commands {
		s = n.exchange(ctx, s, Exchange{Lookupd: address, Command: command, Reconnecting: i+1 < len(commands)})
	}
	return s
}

// exchange sends a command unless s is nil. It returns s, or nil if the connection has failed.
func (n *Nsqd) exchange(ctx context.Context, s *Session, e Exchange) *Session {
	if s == nil || ctx.Err() != nil {
		return s
	}
	e.Peer, e.Began = s.peer(), time.Now()
	e.Err = s.Command(e.Command)
	_, responded := errors.AsType[rejection](e.Err)
	e.Disconnected = e.Err != nil && !responded
	n.report(ctx, e)
	if e.Disconnected {
		s.Close()
		return nil
	}
	return s
}

func (n *Nsqd) report(ctx context.Context, e Exchange) {
	// A stop is no failure, but a REGISTER that it has interrupted may still arrive.
	if e.Err != nil && ctx.Err() != nil && !strings.HasPrefix(e.Command, "REGISTER") {
		return
	}
	if e.Err != nil {
		n.world.log.add(n.world.Elapsed(), n.name, fmt.Sprintf("lookupd %s: %v", e.Lookupd, e.Err))
	}
	n.mu.Lock()
	observe := n.observe
	n.mu.Unlock()
	observe(e)
}

// ChannelsResponse is what one lookupd has told an nsqd about the channels of a topic.
type ChannelsResponse struct {
	// Lookupd is the TCP address that the nsqd was given.
	Lookupd  string
	Channels []string
	Took     time.Duration
	Err      error
}

// FetchChannels does what nsqd does before it accepts the first message of a new topic: it sends GET /channels
// to every lookupd that it has ever identified at, and waits for all of them.
func (n *Nsqd) FetchChannels(ctx context.Context, topic string) []ChannelsResponse {
	n.mu.Lock()
	addresses := maps.Clone(n.httpAddresses)
	n.mu.Unlock()
	responses := make([]ChannelsResponse, len(addresses))
	var requests sync.WaitGroup
	for i, lookupd := range slices.Sorted(maps.Keys(addresses)) {
		requests.Go(func() {
			began := time.Now()
			response, err := Request(ctx, n.process, http.MethodGet,
				"http://"+addresses[lookupd]+"/channels?topic="+url.QueryEscape(topic))
			var body struct{ Channels []string }
			if err == nil {
				err = response.Err()
			}
			if err == nil {
				err = json.Unmarshal(response.Body, &body)
			}
			responses[i] = ChannelsResponse{lookupd, body.Channels, time.Since(began), err}
		})
	}
	requests.Wait()
	return responses
}
