package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

const (
	// channelsWait is how long /channels tries to be linearizable if the client has named no level. nsqd asks it once,
	// when it creates a topic (nsqio/nsq, nsqd/nsqd.go, GetTopic). A channel that is missing then gets no messages
	// until a consumer subscribes.
	channelsWait = 500 * time.Millisecond
	// leaseWait is how long a leader has to apply what it has committed, for a client that accepts
	// nothing older than that.
	leaseWait = 250 * time.Millisecond
)

var (
	answerStale        = message(http.StatusServiceUnavailable, "STALE")
	answerNotConfirmed = message(http.StatusServiceUnavailable, "NOT_CONFIRMED")
)

// readNow answers a read with the freshness that its parameters ask for.
func (s *Server) readNow(r *http.Request, o *readOptions) answer {
	// The server's context, because the request's ends when the client closes its side of the
	// connection. The client may still read the answer.
	v, err := s.view(s.base, o)
	if err != nil {
		return s.requestError(r, err)
	}
	return s.answerFrom(v, o)
}

// view is a state of the registry, with what is known of its age.
type view struct {
	state    *fsm.State
	asOf     time.Time // the state has everything that was committed by then; zero for unknown
	level    consistency.Level
	maxStale time.Duration // the age that the client accepts; negative: any
	// current says that this replica leads, and that the state has everything that was committed when it was asked for.
	current bool
	// unconfirmed says that /channels has tried to be linearizable by itself, and no majority has confirmed it.
	unconfirmed bool
}

// age returns how old the state may be now. It is negative for unknown.
func (v view) age() time.Duration {
	if v.asOf.IsZero() {
		return -1
	}
	return max(0, time.Since(v.asOf))
}

// tooStale reports whether the state may be older than the client accepts.
func (v view) tooStale() bool {
	return v.maxStale >= 0 && v.level != consistency.Linearizable && !v.current && isTooStale(v.age(), v.maxStale)
}

// isTooStale reports whether an age is above a limit. A negative age is unknown; a negative limit allows any.
func isTooStale(age, allowed time.Duration) bool { return allowed >= 0 && (age < 0 || age > allowed) }

// result returns how the metrics count a read.
func (v view) result() metrics.ReadResult {
	switch {
	case v.tooStale():
		return metrics.ReadStale
	case v.unconfirmed:
		return metrics.ReadUnconfirmed
	}
	return metrics.ReadOK
}

// view returns what a read is answered from. /channels tries to be linearizable if the client has named no level.
func (s *Server) view(ctx context.Context, o *readOptions) (view, error) {
	if !o.channels || o.given || o.level == consistency.Linearizable {
		return s.viewAt(ctx, o.level, o)
	}
	try, cancel := context.WithTimeout(ctx, channelsWait)
	defer cancel()
	if v, err := s.viewAt(try, consistency.Linearizable, o); err == nil {
		return v, nil
	}
	v, err := s.viewAt(ctx, o.level, o)
	v.unconfirmed = true
	return v, err
}

// viewAt reads the state at a level. It asks for the state's age first, because the replica may
// catch up after the read.
func (s *Server) viewAt(ctx context.Context, level consistency.Level, o *readOptions) (v view, err error) {
	v.level, v.maxStale, v.asOf = level, o.maxStale, s.cfg.Replica.FreshAsOf()
	v.state, err = s.cfg.Replica.ReadFresh(ctx, level, o.waitsFor())
	// the read may have waited for a leader: it is fresher now
	if err == nil && level == consistency.Leader && v.tooStale() {
		v.asOf = s.cfg.Replica.FreshAsOf()
		v.state, err = s.cfg.Replica.ReadFresh(ctx, consistency.Local, o.waitsFor())
	}
	if err == nil && o.maxStale >= 0 && level != consistency.Linearizable &&
		isTooStale(v.age()+leaseWait, o.maxStale) && s.leads() {
		v = s.currentView(ctx, v, o)
	}
	if err != nil {
		s.metrics.Read(level, metrics.ReadFailed)
	}
	return v, err
}

// leads reports whether this replica is the leader, as far as it knows.
func (s *Server) leads() bool {
	_, _, leader, _ := s.cfg.Replica.Position()
	return leader != "" && leader == s.cfg.Info.Name
}

// currentView returns a view with all that is committed now, for a client that accepts so little
// age that v may exceed it while the answer is made. Only the leader can give one without asking
// others. Without its lease it returns v.
func (s *Server) currentView(ctx context.Context, v view, o *readOptions) view {
	ctx, cancel := context.WithTimeout(ctx, leaseWait)
	defer cancel()
	asked := time.Now()
	if state, err := s.cfg.Replica.ReadFresh(ctx, consistency.Leader, o.waitsFor()); err == nil {
		v.state, v.asOf, v.current = state, asked, true
	}
	return v
}

// noChannels is the body of /channels for a topic that has none, or does not exist.
const noChannels = `{"channels":[]}`

// answerFrom returns the answer from a view. It checks the age of the view after it has made the body.
func (s *Server) answerFrom(v view, o *readOptions) answer {
	applied, cluster, leader, _ := s.cfg.Replica.Position()
	body, modified, seen := s.bodyFor(o, v.state)
	s.metrics.Read(v.level, v.result())
	if v.unconfirmed && string(body) == noChannels {
		return answerNotConfirmed // nsqd would create no channel; after an error it asks another replica
	}
	if v.tooStale() {
		return answerStale
	}
	a := answer{code: http.StatusOK, form: formJSON, body: body}
	fresh := freshHeader{
		index:       modified,
		applied:     max(applied, v.state.Index()),
		cluster:     cluster,
		leader:      leader,
		contact:     v.age(),
		level:       v.level,
		unconfirmed: v.unconfirmed,
		overlay:     v.state.Committed() != v.state,
	}
	switch {
	case body == nil:
		a = answerTopicNotFound
	case !fresh.overlay && !o.leavesOut(): // else the same tag would name two answers
		fresh.tag = entityTag(cluster, fresh.index, seen)
	}
	if fresh.tag != "" && matches(o.tags, fresh.tag) {
		a = answer{code: http.StatusNotModified, form: formEmpty}
	}
	a.fresh = fresh
	return a
}

// entityTag returns the ETag. It is the same at all replicas of a cluster, because equal indexes
// mean equal bytes. seen is what Server.bodyFor has returned, because clients may see the same
// index differently.
func entityTag(cluster string, modified uint64, seen string) string {
	return `"` + cursorAt(cluster, modified).cluster + "-" + strconv.FormatUint(modified, 16) + seen + `"`
}

// matches reports whether an If-None-Match names the tag (RFC 9110, 13.1.2).
func matches(header []string, tag string) bool {
	for _, line := range header {
		for _, is := range strings.Split(line, ",") {
			if is = strings.TrimSpace(is); is == "*" || strings.TrimPrefix(is, "W/") == tag {
				return true
			}
		}
	}
	return false
}

// freshHeader has the headers that say how fresh an answer is. The zero value writes none.
type freshHeader struct {
	index, applied uint64
	cluster        string
	leader         string
	contact        time.Duration
	level          consistency.Level
	tag            string
	unconfirmed    bool
	overlay        bool // the answer has changes that are not committed
}

// The headers' names in the form in which net/http keeps them.
const (
	headerIndex       = "X-Raftlookup-Index"
	headerApplied     = "X-Raftlookup-Applied-Index"
	headerCluster     = "X-Raftlookup-Cluster"
	headerLeader      = "X-Raftlookup-Leader"
	headerContact     = "X-Raftlookup-Last-Contact"
	headerConsistency = "X-Raftlookup-Consistency"
	headerTag         = "Etag"
	headerUnconfirmed = "X-Raftlookup-Unconfirmed"
	headerOverlay     = "X-Raftlookup-Overlay"

	headerCacheControl = "Cache-Control"
)

var headerTrue = []string{"true"}

// Without Cache-Control, a cache may reuse a 200 or a 404 for as long as it sees fit (RFC 9111, 4.2.2).
// A response with an ETag may be stored, but must be revalidated. No other response may be stored.
var (
	noCache = []string{"no-cache"}
	noStore = []string{"no-store"}
)

func (f *freshHeader) write(h http.Header) {
	if f.applied == 0 {
		return
	}
	contact := int64(-1)
	if f.contact >= 0 {
		contact = f.contact.Milliseconds()
	}
	values := [...]string{strconv.FormatUint(f.index, 10), strconv.FormatUint(f.applied, 10), f.cluster, f.leader,
		strconv.FormatInt(contact, 10), f.level.String(), f.tag}
	for i, name := range [...]string{headerIndex, headerApplied, headerCluster, headerLeader,
		headerContact, headerConsistency, headerTag} {
		if values[i] != "" || name == headerLeader {
			h[name] = values[i : i+1 : i+1] // one allocation for all of them
		}
	}
	if f.tag != "" {
		h[headerCacheControl] = noCache
	}
	if f.unconfirmed {
		h[headerUnconfirmed] = headerTrue
	}
	if f.overlay {
		h[headerOverlay] = headerTrue
	}
}
