package wire

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire/intake"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	// TransportTimeout is how long a call of Raft may go without progress: see raftConn. It is short,
	// because a leader that transfers leadership to a hanging replica commits nothing for as long.
	TransportTimeout = peers.HeartbeatTimeout
	// maxIdleConns is the number of idle connections that Raft keeps to one replica.
	maxIdleConns = 4
	// maxRaftConns bounds the connections that one replica may hold open here. A sound one has fewer than ten.
	maxRaftConns = 16
)

// Transport is the network of Raft. It works around several issues of hashicorp/raft: see
// SetHeartbeatHandler, maxInFlight, Holder, Incoming, package intake and storage.DiskWatch.
//
// The library's transport only sends. Requests of others are read and checked by package intake.
type Transport struct {
	*raft.NetworkTransport
	stream   raft.StreamLayer
	timeout  time.Duration
	log      hclog.Logger
	refusals logging.Repeats // by the id of the sender
	Accepted intake.Limiter  // accepted connections
	Contacts Contacts        // with the other replicas
	Holder   Holder
	Incoming Incoming
	Disk     *storage.DiskWatch // nil for none
	Log      raft.LogStore      // is compared with what comes in; nil for none
	Votes    *storage.VoteStore // this replica's own; nil for none
	// Fault returns an error to fail an AppendEntries to a replica, or a heartbeat. It is for tests, and may be nil.
	Fault func(to string, heartbeat bool) error
	// Ended is called when a connection that another replica has opened ends. It must not block.
	Ended func(id string)

	catchUps catchUps
	// abstainUntil is the end of the last call of Abstain, or nil.
	abstainUntil atomic.Pointer[time.Time]
}

// NewTransport returns a Transport over s. The caller must call Close.
func NewTransport(s raft.StreamLayer, logger hclog.Logger) *Transport {
	timeout := TransportTimeout
	if own, ok := s.(*Stream); ok {
		timeout = own.port.Book.ScaleTimeout(timeout)
	}
	return newTransport(s, logger, timeout)
}

func newTransport(s raft.StreamLayer, logger hclog.Logger, timeout time.Duration) *Transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          &dialOnly{StreamLayer: s, closed: make(chan struct{})},
		MaxPool:         maxIdleConns,
		MaxRPCsInFlight: maxInFlight,
		Timeout:         timeout,
		Logger:          logger,
	})
	t := &Transport{
		NetworkTransport: network,
		stream:           s,
		timeout:          timeout,
		log:              logger,
		refusals:         logging.Repeats{Every: logging.RepeatEvery},
		Holder:           newHolder(),
		Incoming:         newIncoming(),
		Ended:            func(string) {},
	}
	t.Accepted.Max, t.Accepted.Known = maxRaftConns, t.IsServer
	go t.listen() // until the transport closes
	return t
}

// RequestVote implements raft.Transport. It sends nothing before the vote of this replica for itself is on disk.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	if err := t.Votes.AwaitVote(req.Term, t.Holder.ended); err != nil {
		return err
	}
	sent := time.Now()
	err := t.Call(id, func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
	err = cmp.Or(err, t.checkAnswer(id, resp.Term))
	if err == nil && resp.Granted && resp.Term == req.Term {
		t.Contacts.answered(string(id), req.Term, sent)
	}
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if t.Disk.DiskFull() != nil { // as leader it could not write entries
		return storage.ErrDiskFull
	}
	if until := t.abstainUntil.Load(); until != nil && time.Now().Before(*until) {
		return errAbstaining
	}
	err := t.Call(id, func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
	return cmp.Or(err, t.checkAnswer(id, resp.Term))
}

var errAbstaining = errors.New("not sent: this replica has just stepped aside as leader")

// Abstain keeps this replica from starting an election for the duration d. It still votes, and it
// still campaigns if a leader transfers leadership to it.
func (t *Transport) Abstain(d time.Duration) {
	until := time.Now().Add(d)
	t.abstainUntil.Store(&until)
}

// TimeoutNow implements raft.Transport. Like every call, it skips idle connections that Call has closed.
func (t *Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse) error {
	return t.Call(id, func() error { return t.NetworkTransport.TimeoutNow(id, to, req, resp) })
}

// Delivered returns how many bytes of entries and snapshots have reached a replica, including those
// of a request that is still in flight. The count may restart at zero while there is no connection.
func (t *Transport) Delivered(id string) int64 {
	s, ok := t.stream.(*Stream)
	if !ok {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.links[id]; l != nil {
		return l.delivered.Load()
	}
	return 0
}

// AppendOnce sends an AppendEntries without holding the call, and records the answer.
func (t *Transport) AppendOnce(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if err := t.Disk.Stalled(); err != nil {
		return err
	}
	sent := time.Now()
	err := t.Call(id, func() error {
		if t.Fault != nil {
			if err := t.Fault(string(id), isHeartbeat(req)); err != nil {
				return err
			}
		}
		return t.NetworkTransport.AppendEntries(id, to, req, resp)
	})
	err = cmp.Or(err, t.checkAnswer(id, resp.Term))
	if isHeartbeat(req) {
		t.Holder.Book.Heartbeat(string(id), err)
	}
	if err == nil && resp.Term == req.Term {
		t.Contacts.answered(string(id), req.Term, sent)
	}
	if err == nil && resp.Success {
		t.Holder.Book.SetAcked(string(id), ackedBy(req))
	}
	return err
}

// ackedBy returns the greatest committed index that a follower acknowledges when it accepts a request.
func ackedBy(req *raft.AppendEntriesRequest) uint64 {
	matched := req.PrevLogEntry
	if n := len(req.Entries); n > 0 {
		matched = req.Entries[n-1].Index
	}
	return min(matched, req.LeaderCommitIndex)
}

// Call runs f, which calls a replica, and records the result in the book. After a failure it closes
// the idle connections to the replica, because each of them would hang too, until TCP sends again.
// The library may still use a closed connection; then Call runs f again at once.
func (t *Transport) Call(id raft.ServerID, f func() error) error {
	begun := time.Now()
	var err error
	for range maxIdleConns + 1 {
		if err = f(); err == nil {
			t.Holder.Book.Heard(string(id))
			return nil
		}
		if s, ok := t.stream.(*Stream); ok {
			s.dropIdle(string(id))
		}
		if !closedHere(err) || t.IsShutdown() {
			break
		}
	}
	t.Holder.Book.Failed(string(id), begun, failureOf(err))
	return err
}

// closedHere reports whether a call failed because this side had closed the connection. It also
// looks at the text of the error, because the encoder of the library may drop the type.
func closedHere(err error) bool {
	return errors.Is(err, net.ErrClosed) || strings.Contains(err.Error(), net.ErrClosed.Error())
}

// Stream carries the connections of Raft over the cluster port. The Raft address of a server is its
// id. Dial looks up where the replica listens, so any address may change.
type Stream struct {
	*sublistener
	port *Port

	mu    sync.Mutex
	conns map[*raftConn]struct{} // dialled and not closed
	links map[string]*link       // by id
}

// NewStream returns the Stream of the replica with this id. It must be called before p.Serve.
func NewStream(p *Port, id string) *Stream {
	s := &Stream{sublistener: p.listen(KindRaft, idAddress(id)), port: p}
	take := p.Handle[KindRaft]
	p.Handle[KindRaft] = func(c net.Conn, from Peer) { take(&greetedConn{c, from.ID}, from) }
	return s
}

// greetedConn is an accepted connection of Raft.
type greetedConn struct {
	net.Conn
	id string // of the other side, from its greeting
}

// Dial implements raft.StreamLayer.
func (s *Stream) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	raw, err := s.port.Reach(ctx, KindRaft, string(id))
	if err != nil {
		return nil, err
	}
	return s.track(raw, string(id)), nil
}

// track adds a connection to a replica to those that dropIdle may close. It is busy, because its first call comes now.
func (s *Stream) track(raw net.Conn, id string) *raftConn {
	c := &raftConn{
		progressConn: progressConn{Conn: raw},
		stream:       s,
		id:           id,
		link:         s.link(id),
	}
	c.busy.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		s.conns = make(map[*raftConn]struct{})
	}
	s.conns[c] = struct{}{}
	return c
}

// link returns the state of the bulk requests to a replica.
func (s *Stream) link(id string) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.links == nil {
		s.links = make(map[string]*link)
	}
	if s.links[id] == nil {
		s.pruneLinks()
		s.links[id] = new(link)
	}
	return s.links[id]
}

// pruneLinks forgets the replicas without a connection, so that replaced ones do not accumulate. The
// caller holds the lock.
func (s *Stream) pruneLinks() {
	connected := make(map[string]bool)
	for c := range s.conns {
		connected[c.id] = true
	}
	maps.DeleteFunc(s.links, func(id string, _ *link) bool { return !connected[id] })
}

// dropIdle closes the connections to a replica that are not busy.
func (s *Stream) dropIdle(id string) {
	s.mu.Lock()
	var idle []*raftConn
	for c := range s.conns {
		if c.id == id && !c.busy.Load() {
			idle = append(idle, c)
		}
	}
	s.mu.Unlock()
	for _, c := range idle {
		_ = c.Close()
	}
}

// idAddress is the id of a replica as a net.Addr.
type idAddress string

// Network implements net.Addr.
func (idAddress) Network() string { return "raft" }

// String implements net.Addr.
func (a idAddress) String() string { return string(a) }
