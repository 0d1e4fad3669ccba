package reads

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/raftleader"
)

// otherVoter responds to requests for its term with the stored value, or with an error if that is
// 0.
type otherVoter struct {
	atomic.Uint64
	only  string // only, if set, is the one voter that responds.
	asked func() // asked, if set, is called for each request.
}

func (o *otherVoter) RoundTrip(req *http.Request) (*http.Response, error) {
	if o.asked != nil {
		o.asked()
	}
	term := o.Load()
	if term == 0 || o.only != "" && o.only != req.URL.Host {
		return nil, errors.New("no answer")
	}
	return &http.Response{
		StatusCode: http.StatusOK,
		Body:       io.NopCloser(strings.NewReader(strconv.FormatUint(term, 10))),
	}, nil
}

// newLeader returns the Reads of a leader that has applied everything. It is not a voter itself, so
// it needs confirmation from the only voter, which is in the same term.
func newLeader(t *testing.T) (*Reads, *otherVoter) {
	t.Helper()
	other, table := new(otherVoter), peers.NewTable()
	node := raftleader.Start(t, "other")
	if err := node.Barrier(eventually.Soon).Error(); err != nil {
		t.Fatal(err)
	}
	transport := raftnet.New(raftnet.Config{Peers: table})
	t.Cleanup(func() { _ = transport.Close() })
	r := New(Config{
		ID:          "me",
		RaftTimeout: time.Second,
		Raft:        node,
		Contacts:    transport,
		Servers:     servers.NewConfiguration("me", node, nil),
		Leadership:  servers.NewLeadership("other", node),
		Registry:    fsm.New(),
		Applied:     new(await.Progress),
		Peers:       table,
		Client:      rpc.NewClientWithTransport(other, table),
		Background:  new(await.Group),
	})
	r.Applied.Set(node.CommitIndex())
	r.Leadership.Term().Establish()
	other.Store(node.CurrentTerm())
	return r, other
}

// A leader is confirmed only by voters that are in its term.
func TestConfirmLeadership(t *testing.T) {
	r, other := newLeader(t)
	term := r.Raft.CurrentTerm()
	for theirs, want := range map[uint64]bool{term: true, term - 1: false, term + 1: false, 0: false} {
		other.Store(theirs)
		if err := r.confirmLeadership(t.Context(), term); (err == nil) != want {
			t.Errorf("the other voter is in term %d of %d: %v", theirs, term, err)
		}
	}
}

// A leader whose lease has expired asks the voters before it serves a read.
func TestLeaderWithoutContactIsConfirmed(t *testing.T) {
	r, other := newLeader(t)
	if _, err := r.askIndex(consistency.Leader)(t.Context()); err != nil {
		t.Errorf("confirmed: %v", err)
	}
	other.Store(0)
	if _, err := r.readIndex(t.Context(), consistency.Leader); err == nil {
		t.Error("got a read index although no voter confirmed the leader")
	}
}

// A read index covers what is committed, so the leader waits until its registry has applied that much.
func TestReadIndexIsApplied(t *testing.T) {
	r, _ := newLeader(t)
	applied := r.Applied.Load()
	r.Applied.Set(0)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := r.readIndex(ctx, consistency.Leader); !errors.Is(err, api.ErrNotReached) {
		t.Errorf("nothing is applied: error %v", err)
	}
	r.Applied.Set(applied)
	if _, err := r.readIndex(t.Context(), consistency.Leader); err != nil {
		t.Errorf("everything is applied: %v", err)
	}
	r.Leadership.Term().Suspend()
	if _, err := r.readIndex(t.Context(), consistency.Leader); !errors.Is(err, errNotLeading) {
		t.Errorf("read index before a commit in this term: error %v, want errNotLeading", err)
	}
}

// A voter that did not respond is asked again, but not while a request to it is in flight.
func TestAskTerm(t *testing.T) {
	r, other := newLeader(t)
	other.Store(0)
	for range 2 {
		responded := make(chan error, 1)
		if !r.askTerm("other", func(_ uint64, err error) { responded <- err }) {
			t.Fatal("askTerm did not send a request")
		}
		if err := <-responded; err == nil {
			t.Error("askTerm succeeded, want an error")
		}
	}
	r.pendingVoters.Store("other", true)
	if r.askTerm("other", nil) {
		t.Error("askTerm sent a second request while the first was in flight")
	}
}

// askedBy returns r's response to a follower that requests a read index.
func askedBy(t *testing.T, r *Reads, level consistency.Level) *http.Response {
	t.Helper()
	mux := http.NewServeMux()
	r.RegisterHandlers(mux)
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, rpc.ReadIndexPath+"?level="+level.String(), nil))
	return w.Result()
}

// lastContact sets the leader's last contact with a majority.
func (r *Reads) lastContact(at time.Time) {
	r.majority.Store(&majorityContact{r.Raft.CurrentTerm(), time.Now().Add(time.Hour), at})
}

// indexFor binds readIndex to one consistency level.
func (r *Reads) indexFor(level consistency.Level) func(context.Context) (uint64, error) {
	return func(ctx context.Context) (uint64, error) { return r.readIndex(ctx, level) }
}

// running returns a running Batcher for ask.
func running(t *testing.T, ask func(context.Context) (uint64, error)) *await.Batcher[uint64] {
	t.Helper()
	b := await.NewBatcher(ask)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = b.Run(ctx)
	}()
	t.Cleanup(func() {
		stop()
		<-ended
	})
	return b
}

// A linearizable read at a follower needs a majority to confirm the leader. A replica that is not
// the leader does not forward the request.
func TestReadIndexForAFollower(t *testing.T) {
	r, other := newLeader(t)
	r.LeaderIndex, r.LinearizableIndex = running(t, r.indexFor(consistency.Leader)),
		running(t, r.indexFor(consistency.Linearizable))
	check := func(when string, level consistency.Level, want int) {
		t.Helper()
		r.lastContact(time.Now())
		if got := askedBy(t, r, level).StatusCode; got != want {
			t.Errorf("%s, %s: status %d, want %d", when, level, got, want)
		}
	}
	check("the voter confirms it", consistency.Linearizable, http.StatusOK)
	other.Store(0)
	check("the voter does not answer", consistency.Linearizable, http.StatusServiceUnavailable)
	check("the voter does not answer", consistency.Leader, http.StatusOK)
	if err := r.Raft.(*raft.Raft).Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	check("it is not the leader", consistency.Leader, http.StatusServiceUnavailable)
}

// A leader whose registry is behind responds before the follower times out. Otherwise the follower
// would consider the leader lost, and disconnect its nsqds.
func TestLeaderThatIsBehindResponds(t *testing.T) {
	r, _ := newLeader(t)
	// This batcher never runs.
	r.LeaderIndex = await.NewBatcher(func(context.Context) (uint64, error) { return 0, nil })
	if got := askedBy(t, r, consistency.Leader).StatusCode; got != http.StatusServiceUnavailable {
		t.Errorf("status %d", got)
	}
}

// The age in a response is measured from before the leader determined the index.
func TestAgeOfAReadIndex(t *testing.T) {
	r, _ := newLeader(t)
	var took time.Duration
	r.LeaderIndex = running(t, func(ctx context.Context) (uint64, error) {
		start := time.Now()
		await.Sleep(ctx, 20*time.Millisecond)
		took = time.Since(start)
		return 7, nil
	})
	if age := ageOfResponse(t, r); age < took.Truncate(time.Microsecond) {
		t.Errorf("reported age %s is less than the %s that the request took", age, took)
	}
}

// ageOfResponse returns the age that r sends to a follower along with a read index.
func ageOfResponse(t *testing.T, r *Reads) time.Duration {
	t.Helper()
	us, err := strconv.ParseInt(askedBy(t, r, consistency.Leader).Header.Get(rpc.AgeHeader), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(us) * time.Microsecond
}

// A read index is as old as the leader's last contact with a majority.
func TestAgeOfTheLastContact(t *testing.T) {
	const old = 30 * time.Minute
	r, _ := newLeader(t)
	r.LeaderIndex = running(t, r.indexFor(consistency.Leader))
	r.lastContact(time.Now().Add(-old))
	if age := ageOfResponse(t, r); age < old {
		t.Errorf("the age reported to a follower is only %s", age)
	}
	if _, age, _, err := r.askLeader(t.Context()); err != nil || age < old {
		t.Errorf("the leader itself: %s, error %v", age, err)
	}
	if last := r.lastMajority(time.Now().Add(2 * time.Hour)); !last.IsZero() {
		t.Errorf("the contact of %s ago stays cached", time.Since(last))
	}
}

// A leader that is also a voter does not count itself twice.
func TestLeaderDoesNotConfirmItself(t *testing.T) {
	r, other := newLeader(t)
	term := r.Raft.CurrentTerm()
	r.Raft.(*raft.Raft).AddVoter("me", "me", 0, 0)
	eventually.True(t, eventually.Soon, "two voters", func() error {
		if n := len(r.Servers.Voters()); n != 2 {
			return fmt.Errorf("%d voters", n)
		}
		return nil
	})
	other.only = "me"
	other.Store(term)
	if r.confirmLeadership(t.Context(), term) == nil {
		t.Error("leadership was confirmed although the other voter has not responded")
	}
	other.only = ""
	if err := r.confirmLeadership(t.Context(), term); err != nil {
		t.Errorf("leadership was not confirmed although the other voter responded: %v", err)
	}
}

// A replica that loses leadership while it asks the voters returns no index, because the next
// leader may have committed more.
func TestReadIndexOfALostTerm(t *testing.T) {
	r, other := newLeader(t)
	other.asked = func() {
		if err := r.Raft.(*raft.Raft).Shutdown().Error(); err != nil {
			t.Error(err)
		}
	}
	if index, err := r.readIndex(t.Context(), consistency.Linearizable); !errors.Is(err, errNotLeading) {
		t.Errorf("index %d, error %v", index, err)
	}
}

// A leader is fresh as of now if it has applied everything that it committed. While it is not
// allowed to serve reads, it falls back to the freshness that it had as a follower.
func TestFreshnessOfALeader(t *testing.T) {
	r, _ := newLeader(t)
	r.Journal = journal.New("me", 1)
	r.lastContact(time.Now())
	before := time.Now()
	if asOf := r.FreshAsOf(); asOf.Before(before) {
		t.Errorf("fresh as of %s ago", time.Since(asOf))
	}
	applied := r.Applied.Load()
	r.Applied.Set(0)
	if asOf := r.FreshAsOf(); !asOf.IsZero() {
		t.Errorf("fresh as of %s ago although nothing is applied", time.Since(asOf))
	}
	r.Applied.Set(applied)
	r.Leadership.Term().Suspend()
	if asOf := r.FreshAsOf(); !asOf.IsZero() {
		t.Errorf("fresh as of %s ago although the leader serves no reads", time.Since(asOf))
	}
}

// The term RPC returns this replica's current term.
func TestTermRPC(t *testing.T) {
	r, _ := newLeader(t)
	mux := http.NewServeMux()
	r.RegisterHandlers(mux)
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, termPath, nil))
	if got, want := w.Body.String(), strconv.FormatUint(r.Raft.CurrentTerm(), 10); got != want {
		t.Errorf("%q, want %s", got, want)
	}
}
