package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
)

// WatchConfig configures the streams of /watch. A zero means the default.
type WatchConfig struct {
	// Heartbeat is the time between two heartbeats, unless the client asks for another one. At a heartbeat the stream
	// ends if the replica is no longer ready, or if the client has lost its permission. The default is 10 s.
	Heartbeat time.Duration
	// Interval is the shortest time between two reads of the registry for one stream. Changes in between are sent
	// together, and a topic that changes twice is sent once. The default is 20 ms.
	Interval time.Duration
	// MaxStale is the age of the replica's state at which a stream ends, unless the client names another one. The
	// default is 2 s, because an ordinary election takes less.
	MaxStale time.Duration
}

func (c WatchConfig) withDefaults() WatchConfig {
	c.Heartbeat = cmp.Or(c.Heartbeat, 10*time.Second)
	c.Interval = cmp.Or(c.Interval, 20*time.Millisecond)
	c.MaxStale = cmp.Or(c.MaxStale, 2*time.Second)
	return c
}

const (
	watchPath = "/watch"
	// maxWatched is how many topics a client may name. A client that needs more watches all.
	maxWatched = 1000
	// watchPage is how many topics are sent from one state. Then the newest state is used, because a slow client would
	// keep an old one in memory.
	watchPage = 1000
	// minHeartbeat and maxHeartbeat bound the time between heartbeats that a client may ask for.
	minHeartbeat = 500 * time.Millisecond
	maxHeartbeat = time.Minute
	// headerHeartbeat has the time between two heartbeats, in milliseconds.
	headerHeartbeat = "X-Raftlookup-Heartbeat"
)

var (
	answerNotReady         = message(http.StatusServiceUnavailable, "NOT_READY")
	answerInvalidLastSeen  = message(http.StatusBadRequest, "INVALID_LAST_EVENT_ID")
	answerInvalidHeartbeat = message(http.StatusBadRequest, "INVALID_ARG_HEARTBEAT")

	answerTooManyTopics = refusal(http.StatusBadRequest, "TOO_MANY_TOPICS",
		fmt.Sprintf("the stream exceeds the limit of %d topics; watch all topics, or use several streams", maxWatched))
)

func watchEntries() []entry {
	return []entry{onGet(Read, watchPath,
		"The topics `topic` (up to 1,000; all without one), and then each change of them, as server-sent events: "+
			"topic, gone, ready once everything was sent, resync before everything is sent again. The header Last-Event-ID resumes.", (*Server).watch)}
}

func (s *Server) watch(w http.ResponseWriter, r *http.Request) answer {
	q, problem := s.parseWatchQuery(r)
	if problem != nil {
		return *problem
	}
	if ok, _ := s.cfg.Replica.Ready(); !ok {
		return answerNotReady
	}
	if q.stale.refuse(s.age()) {
		return answerStale
	}
	if _, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, ""); err != nil {
		return s.requestError(r, err)
	}
	if err := s.cfg.Watches.Enter(gate.Stream, r.RemoteAddr); err != nil {
		return s.requestError(r, err)
	}
	defer s.cfg.Watches.Leave()
	s.metrics.Streams.Inc()
	defer s.metrics.Streams.Dec()
	_, clusterID, _, _ := s.cfg.Replica.Position()
	c := &watcher{
		s:         s,
		out:       eventWriter{s: s, w: w},
		client:    r.RemoteAddr,
		stale:     q.stale,
		visible:   visibleTopics(r),
		authorize: func() (func(string) bool, error) { return s.authorizeAgain(r) },
	}
	if q.namesCluster() {
		c.cluster = clusterID
	}
	switch s.resumption(r.Context(), q, clusterID) {
	case resumeElsewhere:
		return answerStale
	case resumeFromCursor:
		c.sentIndex = q.last.index
	case resumeFromStart:
		c.sendAll, c.resyncs = true, q.resumes
	}
	err := c.run(r.Context(), q.topics, q.heartbeat)
	if errors.Is(err, errNotReady) || errors.Is(err, errNotFresh) {
		_ = c.out.comment(err.Error() + ": ask another one")
	}
	s.log.Debug("HTTP: a watch ends", "from", r.RemoteAddr, "reason", err)
	return answer{code: http.StatusOK, form: formSent}
}

// age returns how old the state of this replica may be now. It is negative for unknown.
func (s *Server) age() time.Duration { return view{asOf: s.cfg.Replica.FreshAsOf()}.age() }

// watchQuery has the parameters of a request for /watch.
type watchQuery struct {
	topics    []string // empty for all
	heartbeat time.Duration
	stale     staleness
	modern    bool // the client sends parameters that release 0.1.0 did not have
	resumes   bool
	last      cursor // id of the last event that the client has seen, if it resumes
}

// namesCluster reports whether the ids of events name the cluster. A client that sends nothing but
// topics and a number, as release 0.1.0 wrote them, gets numbers, because it may compare them.
func (q watchQuery) namesCluster() bool { return q.modern || q.last.cluster != "" }

// parseWatchQuery returns the parameters of a request for /watch. If problem is not nil, it is the answer.
func (s *Server) parseWatchQuery(r *http.Request) (q watchQuery, problem *answer) {
	if _, problem := params(r); problem != nil {
		return q, problem
	}
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return q, &answerInvalidRequest
	}
	q.topics = values["topic"]
	slices.Sort(q.topics)
	q.topics = slices.Compact(q.topics)
	if len(q.topics) > maxWatched {
		return q, &answerTooManyTopics
	}
	if slices.ContainsFunc(q.topics, func(name string) bool { return !fsm.ValidName(name) }) {
		return q, &answerInvalidTopic
	}
	q.modern = values.Has("heartbeat") || values.Has("max_stale")
	q.heartbeat = s.cfg.Watch.Heartbeat
	if values.Has("heartbeat") {
		asked, err := time.ParseDuration(values.Get("heartbeat"))
		if err != nil || asked <= 0 {
			return q, &answerInvalidHeartbeat
		}
		q.heartbeat = min(max(asked, minHeartbeat), maxHeartbeat)
	}
	q.stale = staleness{limit: s.cfg.Watch.MaxStale}
	if values.Has("max_stale") {
		q.stale.requested = true
		if q.stale.limit, err = time.ParseDuration(values.Get("max_stale")); err != nil || q.stale.limit < 0 {
			return q, &answerInvalidMaxStale
		}
	}
	if last := r.Header.Get("Last-Event-ID"); last != "" {
		if q.last, err = parseCursor(last); err != nil {
			return q, &answerInvalidLastSeen
		}
		q.resumes = true
	}
	return q, nil
}
