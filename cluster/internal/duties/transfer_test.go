package duties

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/raftleader"
)

func TestBestSuccessor(t *testing.T) {
	const last = 10_000
	slow := storage.SlowWrite.Milliseconds()
	for name, c := range map[string]struct {
		stats map[string]peers.Stats
		want  string
	}{
		"none": {nil, ""},
		"the longest log": {map[string]peers.Stats{
			"a": {LastIndex: 5},
			"b": {LastIndex: 9},
			"c": {LastIndex: 7},
		}, "b"},
		"a fast disk": {map[string]peers.Stats{
			"a": {LastIndex: last, WriteMS: slow},
			"b": {LastIndex: last - healthyLag},
		}, "b"},
		"a fast disk, but far behind": {map[string]peers.Stats{
			"a": {LastIndex: last, WriteMS: slow},
			"b": {LastIndex: last - healthyLag - 1},
		}, "a"},
		"only slow ones: the longer log": {map[string]peers.Stats{
			"a": {LastIndex: last, WriteMS: slow},
			"b": {LastIndex: last - 1, WriteMS: slow},
		}, "a"},
	} {
		for range 20 { // Repeat, because map order is random.
			if id, ok := bestSuccessor(c.stats); id != c.want || ok != (c.want != "") {
				t.Fatalf("%s: %q, %v", name, id, ok)
			}
		}
	}
}

func TestCannotLead(t *testing.T) {
	const last = 10_000
	for name, c := range map[string]struct {
		stats    peers.Stats
		answered bool
		want     string
	}{
		"silent":          {peers.Stats{}, false, "is not responding"},
		"up to date":      {peers.Stats{LastIndex: last}, true, ""},
		"a little behind": {peers.Stats{LastIndex: last - healthyLag}, true, ""},
		"far behind": {peers.Stats{LastIndex: last - healthyLag - 1}, true,
			fmt.Sprintf("is %d entries behind", healthyLag+1)},
	} {
		if got := cannotLead(c.stats, c.answered, last); !strings.HasPrefix(got, c.want) ||
			(got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// testedWatch returns a transferWatch for calls and elections of the given duration.
func testedWatch(most time.Duration, failed func(error)) *transferWatch {
	return &transferWatch{call: most, election: func() time.Duration { return most }, failed: failed}
}

// A long gap between two rejections does not count, because it means that the process was
// suspended.
func TestTransferWatchOfASuspendedReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := 0
		w := testedWatch(time.Second, func(error) { failures++ })
		for range 3 {
			w.observe(raft.ErrLeadershipTransferInProgress)
			time.Sleep(time.Minute)
		}
		if failures > 0 {
			t.Error("gaps closed the replica")
		}
		for began := time.Now(); failures == 0 && time.Since(began) < 2*w.limit(); time.Sleep(100 * time.Millisecond) {
			w.observe(raft.ErrLeadershipTransferInProgress)
		}
		if failures == 0 {
			t.Error("endless rejections did not shut the replica down")
		}
	})
}

func TestTransferWatch(t *testing.T) {
	var failure error
	w := testedWatch(0, func(err error) { failure = err })
	busy := fmt.Errorf("apply: %w", raft.ErrLeadershipTransferInProgress)
	for _, err := range []error{busy, nil, busy, raft.ErrNotLeader, busy} {
		w.observe(err)
	}
	if failure != nil {
		t.Errorf("the replica was shut down: %v", failure)
	}
	w.observe(busy)
	if failure == nil || !strings.Contains(failure.Error(), "start it again") {
		t.Errorf("failure %v", failure)
	}
}

// After a failed transfer to a replica, the next transfer to it has to wait.
func TestFailedRecently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testedWatch(time.Second, func(error) {})
		w.noteFailure("r2")
		if !w.failedRecently("r2") || w.failedRecently("r3") {
			t.Error("only the target of the failed transfer should count as recently failed")
		}
		time.Sleep(w.retry())
		if w.failedRecently("r2") {
			t.Error("the failed transfer is never forgotten")
		}
	})
}

// ownAnswers implements peers.Local.
type ownAnswers struct {
	*servers.Configuration
	stats peers.Stats
}

func (o *ownAnswers) Stats() peers.Stats { return o.stats }

func (*ownAnswers) ClusterID() string { return "" }

// loneLeader returns the leader of a single-server cluster.
func loneLeader(t *testing.T) *Leader {
	t.Helper()
	return New(leaderConfig(t, raftleader.Start(t, "me"), fsm.New(), new(leading)))
}

// The transferWatch sees the result of every entry.
func TestAppliedEntryEndsRefusals(t *testing.T) {
	l := loneLeader(t)
	l.transfers.observe(raft.ErrLeadershipTransferInProgress)
	if err := l.apply([]byte("entry"))(t.Context()); err != nil || !l.transfers.last.IsZero() {
		t.Errorf("error %v, last rejection %s; want neither", err, l.transfers.last)
	}
}

// A failed transfer is not retried immediately, because replication may still be handling the first
// request.
func TestFailedTransferBacksOff(t *testing.T) {
	l := loneLeader(t)
	if err := l.TransferTo(t.Context(), "other"); err == nil || errors.Is(err, errHeld) {
		t.Errorf("the first time: %v", err)
	}
	if err := l.TransferTo(t.Context(), "other"); !errors.Is(err, errHeld) {
		t.Errorf("the second time: %v", err)
	}
}

// A transfer request is retried if its response was lost. It must not move leadership a second
// time.
func TestTransferIsNotDoneTwice(t *testing.T) {
	l := loneLeader(t)
	away := Request{Verb: verbTransfer, From: "a former leader"}
	if id, err := l.handle(t.Context(), away); err != nil || id != l.data.ID {
		t.Errorf("leader %q, error %v", id, err)
	}
	if err := l.raft.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	if _, err := l.handle(t.Context(), away); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("not the leader: error %v", err)
	}
}

// A leader that stands aside serves no reads while another voter may be elected. If that voter does
// nothing, the leader serves reads again.
func TestReadsResumeIfNoElectionFollows(t *testing.T) {
	l := loneLeader(t)
	other, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Second, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()
	transport := raftnet.New(raftnet.Config{ID: "me", Dialer: addressDialer{}, Peers: l.peers})
	defer func() { _ = transport.Close() }()
	term := l.leadership.Term()
	term.Establish()
	ctx, end := context.WithCancel(t.Context())
	go func() {
		asked := <-other.Consumer()
		if _, established := term.Established(); established {
			t.Error("the leader still serves reads")
		}
		asked.Respond(new(raft.TimeoutNowResponse), nil)
		end()
	}()
	if err := standAside(ctx, transport, term, "me", string(other.LocalAddr())); err != nil {
		t.Fatal(err)
	}
	if _, established := l.leadership.Term().Established(); !established {
		t.Error("the leader did not resume serving reads")
	}
}

// addressDialer treats a replica's ID as its TCP address, and skips the handshake.
type addressDialer struct{}

func (addressDialer) Dial(ctx context.Context, _ byte, id string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", id)
}
