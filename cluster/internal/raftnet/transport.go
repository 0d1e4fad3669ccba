package raftnet

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	// Timeout is how long a Raft request may go without progress; see raftConn. The value is small
	// because a leadership transfer to a hung replica blocks all commits until this timeout
	// expires.
	Timeout = peers.HeartbeatTimeout
	// maxIdleConns is the number of idle connections that Raft keeps per replica.
	maxIdleConns = 4
	// maxInboundConns bounds the inbound Raft connections per replica. A healthy replica has fewer
	// than ten.
	maxInboundConns = 16
)

// maxInFlight is the number of AppendEntries that may be outstanding per follower. The value 1
// disables pipelining.
//
// This works around hashicorp/raft issue 612. With pipelining, a single rejected AppendEntries can
// stop replication to a follower until the leader restarts, while heartbeats continue.
// TestPlainPipelineStrandsAFollower in the librarybugs package demonstrates the bug.
const maxInFlight = 1

// Dialer connects to a replica by its ID. *port.Port implements it.
type Dialer interface {
	Dial(ctx context.Context, kind byte, id string) (net.Conn, error)
}

// Config holds the dependencies of a Transport. A replica sets every field. Tests may omit any
// field except Peers. Omitting a field turns off the features that depend on it.
type Config struct {
	// ID is this replica's ID, which is also its Raft address.
	ID     string
	Dialer Dialer
	// Peers is the peer table, in which the Transport records the result of each request.
	Peers *peers.Table
	// Raft returns the Raft instance that uses the Transport, or nil while the instance is still being
	// created. Until then the Transport neither retries nor validates requests.
	Raft func() *raft.Raft

	// LogStore is read to check that inbound entries do not replace committed ones.
	LogStore raft.LogStore
	// Votes holds this replica's term and vote, which must be durable before some requests proceed.
	Votes *storage.VoteStore
	// Disk reports whether the disk is slow, stalled or full.
	Disk *storage.DiskWatch
	// Snapshots is used to reopen a snapshot whose transfer has failed.
	Snapshots raft.SnapshotStore
	// Dir is where inbound snapshots are spooled. The default is the temporary directory.
	Dir string

	// Conditions is told when a snapshot does not fit in Dir.
	Conditions *diag.Conditions

	Log *slog.Logger
	// RaftLog receives the library's log messages, and the messages about rejected requests.
	RaftLog hclog.Logger
}

// The library alias lets Transport embed the library's transport without exporting the field.
type library = raft.NetworkTransport

// Transport implements raft.Transport on the cluster port. It sends through the library's transport,
// but reads and validates inbound requests itself. A Transport is safe for concurrent use.
type Transport struct {
	Config

	*library
	stream  *stream
	timeout time.Duration

	inbound  flow.Limiter
	incoming incoming
	// requests carries fully received requests to Raft's main loop.
	requests chan raft.RPC
	// logLock is held while Raft handles entries or a snapshot, so that no entries can arrive between
	// the decision to install a snapshot and its installation.
	logLock chan struct{}
	// rejections rate-limits the log messages about each sender.
	rejections logging.Repeats

	contacts contacts
	retrier  retrier
	catchUps catchUps
	// abstainUntil is the end of the period set by Abstain, or nil.
	abstainUntil atomic.Pointer[time.Time]
	// adopting is true while a call of adoptTerm waits for Raft's main loop.
	adopting atomic.Bool

	closed    chan struct{}
	closeOnce sync.Once
}

// New returns a Transport. The caller must pass inbound connections to ServeConn, and call Close.
func New(cfg Config) *Transport {
	if cfg.Raft == nil {
		cfg.Raft = func() *raft.Raft { return nil }
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.RaftLog == nil {
		cfg.RaftLog = hclog.NewNullLogger()
	}
	outbound := &stream{id: cfg.ID, dialer: cfg.Dialer, closed: make(chan struct{})}
	timeout := cfg.Peers.ScaleTimeout(Timeout)
	t := &Transport{
		Config: cfg,
		library: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:          outbound,
			MaxPool:         maxIdleConns,
			MaxRPCsInFlight: maxInFlight,
			Timeout:         timeout,
			Logger:          cfg.RaftLog,
		}),
		stream:   outbound,
		timeout:  timeout,
		incoming: newIncoming(cfg.Dir),
		requests: make(chan raft.RPC),
		logLock:  make(chan struct{}, 1),
		closed:   make(chan struct{}),
	}
	t.inbound = flow.Limiter{Max: maxInboundConns, Known: t.IsServer}
	return t
}

// Close implements raft.WithClose.
func (t *Transport) Close() error {
	t.closeOnce.Do(func() { close(t.closed) })
	err := t.library.Close()
	t.inbound.Close()
	return err
}

// IsServer reports whether a replica is in Raft's configuration. It returns false until Raft has
// started.
func (t *Transport) IsServer(id string) bool {
	server := t.Raft()
	isIt := func(s raft.Server) bool { return string(s.ID) == id }
	return server != nil && slices.ContainsFunc(server.GetConfiguration().Configuration().Servers, isIt)
}

// RequestVote implements raft.Transport. It waits until this replica's vote for itself is durable.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	if err := t.Votes.AwaitVote(req.Term, t.closed); err != nil {
		return err
	}
	sent := time.Now()
	send := func() error { return t.library.RequestVote(id, to, req, resp) }
	err := t.callReplica(id, send)
	// A voter with a slow disk may take longer than the timeout to store its vote. Repeat the request,
	// because the voter will grant it as soon as the vote is stored.
	for tries := 1; tries < maxVoteRequests && IsTimeout(err) && t.campaigns(req.Term); tries++ {
		err = t.callReplica(id, send)
	}
	err = cmp.Or(err, t.checkResponse(id, resp.Term))
	if err == nil && resp.Granted && resp.Term == req.Term {
		t.contacts.recordResponse(string(id), req.Term, sent)
	}
	return err
}

// maxVoteRequests bounds how often a candidate asks one voter in one term.
const maxVoteRequests = 4

// campaigns reports whether this replica is a candidate in the given term.
func (t *Transport) campaigns(term uint64) bool {
	server := t.Raft()
	return server != nil && server.State() == raft.Candidate && server.CurrentTerm() == term
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	// Do not campaign with an unusable disk, because this replica could not write entries as the leader.
	if err := t.Disk.Fault(); err != nil {
		return err
	}
	if until := t.abstainUntil.Load(); until != nil && time.Now().Before(*until) {
		return errAbstaining
	}
	err := t.callReplica(id, func() error { return t.library.RequestPreVote(id, to, req, resp) })
	return cmp.Or(err, t.checkResponse(id, resp.Term))
}

var errAbstaining = errors.New("not sent: this replica has just stepped aside as leader")

// Abstain keeps this replica from starting an election for the duration d. The replica still votes,
// and it still campaigns if a leader transfers leadership to it.
func (t *Transport) Abstain(d time.Duration) {
	t.abstainUntil.Store(new(time.Now().Add(d)))
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse) error {
	return t.callReplica(id, func() error { return t.library.TimeoutNow(id, to, req, resp) })
}

// Delivered returns how many bytes of entries and snapshots have reached a replica, including those
// of a request that is still in flight. The count may restart at zero while there is no connection.
func (t *Transport) Delivered(id string) int64 { return t.stream.delivered(id) }

// AppendOnce makes a single attempt at an AppendEntries, and records the result.
func (t *Transport) AppendOnce(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if err := t.Disk.Stalled(); err != nil {
		return err
	}
	sent := time.Now()
	err := t.callReplica(id, func() error {
		return t.library.AppendEntries(id, to, req, resp)
	})
	err = cmp.Or(err, t.checkResponse(id, resp.Term))
	if isHeartbeat(req) {
		t.Peers.Heartbeat(string(id), err)
	}
	if err == nil && resp.Term == req.Term {
		t.contacts.recordResponse(string(id), req.Term, sent)
	}
	if err == nil && resp.Term > req.Term {
		t.adoptTerm(resp.Term)
	}
	if err == nil && resp.Success {
		t.Peers.SetAcked(string(id), ackedBy(req))
	}
	return err
}

// adoptTerm moves Raft to a later term that a follower has reported. It does not block.
//
// hashicorp/raft steps down on such a response but does not adopt the later term (handleStaleTerm
// in replication.go), and learns later terms only from voters. A non-voter that is n terms ahead
// would therefore depose n leaders in a row. To prevent that, adoptTerm hands Raft a heartbeat that
// names no leader. Such a heartbeat changes nothing but the term.
func (t *Transport) adoptTerm(term uint64) {
	if server := t.Raft(); server == nil || server.CurrentTerm() >= term || t.adopting.Swap(true) {
		return
	}
	go func() {
		defer t.adopting.Store(false)
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
		t.deliver(&raft.AppendEntriesRequest{RPCHeader: header, Term: term}, nil)
	}()
}

// ackedBy returns the highest committed index that a follower acknowledges by accepting req.
func ackedBy(req *raft.AppendEntriesRequest) uint64 {
	matched := req.PrevLogEntry
	if n := len(req.Entries); n > 0 {
		matched = req.Entries[n-1].Index
	}
	return min(matched, req.LeaderCommitIndex)
}

// callReplica runs f, which sends one request to a replica, and records the result in the peer
// table. After a failure, the method closes the idle connections to that replica, because a request
// on any of them would probably hang too, until TCP retransmits. The library's pool may still hand
// out such a closed connection. In that case f runs again immediately.
func (t *Transport) callReplica(id raft.ServerID, f func() error) error {
	begun := time.Now()
	var err error
	for range maxIdleConns + 1 {
		if err = f(); err == nil {
			t.Peers.RecordContact(string(id))
			return nil
		}
		t.stream.dropIdle(string(id))
		if !closedLocally(err) || t.IsShutdown() {
			break
		}
	}
	t.Peers.Failed(string(id), begun, port.FailureOf(err))
	return err
}

// closedLocally reports whether a request failed because this side had closed the connection. The
// check also matches on the error's text, because the library's encoder does not always wrap
// errors.
func closedLocally(err error) bool {
	return errors.Is(err, net.ErrClosed) || strings.Contains(err.Error(), net.ErrClosed.Error())
}

// IsTimeout reports whether a Raft request timed out. The check also matches on the error's text,
// because the library's decoder does not always wrap errors.
func IsTimeout(err error) bool {
	deadline := os.ErrDeadlineExceeded
	return err != nil && (errors.Is(err, deadline) || strings.Contains(err.Error(), deadline.Error()))
}
