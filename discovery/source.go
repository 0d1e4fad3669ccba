package discovery

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// minStreamLife is how long a stream must have lasted not to count as a failure. So a server whose streams
	// always end at once is not asked without a delay.
	minStreamLife = 10 * time.Second
	// reconnectSpread is the longest random delay after a lost stream. It spreads the clients of a lost replica.
	reconnectSpread = 50 * time.Millisecond
	// attemptDelay is how long one server may take to answer before the next one is tried too, as in RFC 8305.
	attemptDelay = 200 * time.Millisecond
	// A server that cannot be followed is tried again after firstDelay. That time doubles each time, up to
	// lastDelay. For a stock nsqlookupd the limit is PollInterval.
	firstDelay = 250 * time.Millisecond
	lastDelay  = 2 * time.Second
	// refreshInterval is the time after which an unchanged view is sent again, because the consumer may have lost a
	// connection.
	refreshInterval = 10 * time.Second
)

var (
	errNoWatch = errors.New("it has no /watch")
	errSilent  = errors.New("it is silent")
)

// source follows one replica at a time, and sends views of the producers. Only the goroutine of run uses its fields.
// While tryServer runs for a server, that server belongs to its goroutine.
type source struct {
	d      *Discovery
	views  chan<- view
	client *http.Client
	order  []*server // in random order, so that clients spread over the servers
}

// server is one of the configured addresses: a replica or a stock nsqlookupd.
type server struct {
	base    string
	delay   time.Duration // before the last attempt
	next    time.Time     // earliest time of the next attempt
	failing bool          // its last answer to /lookup was an error
}

func newSource(d *Discovery, views chan<- view) *source {
	s := &source{d: d, views: views, client: d.cfg.Client}
	if s.client == nil {
		s.client = d.cfg.TLS.newClient()
	}
	for _, i := range rand.Perm(len(d.addresses)) {
		s.order = append(s.order, &server{base: d.addresses[i]})
	}
	return s
}

// run follows replicas, one after another, until ctx ends.
func (s *source) run(ctx context.Context) {
	if s.d.cfg.Client == nil {
		defer s.client.CloseIdleConnections()
	}
	for ctx.Err() == nil {
		found := s.find(ctx)
		if found == nil {
			return
		}
		began := time.Now()
		s.d.log.Info("following a replica", "replica", found.from.base)
		err := s.follow(ctx, found)
		found.close()
		if ctx.Err() != nil {
			return
		}
		s.d.log.Warn("lost a replica; asking another", "replica", found.from.base, "error", err)
		s.send(ctx, view{}) // not complete, so that no producer counts as missing
		s.moveToEnd(found.from, time.Since(began))
		sleep(ctx, rand.N(reconnectSpread))
	}
}

// moveToEnd makes a server the last one to be tried, after its stream has ended. life is how long the stream has
// lasted.
func (s *source) moveToEnd(from *server, life time.Duration) {
	i := slices.Index(s.order, from)
	s.order = append(slices.Delete(s.order, i, i+1), from)
	if life < minStreamLife {
		from.failed(lastDelay)
		return
	}
	for _, srv := range s.order {
		srv.delay = 0
	}
}

// failed doubles the delay of the next request to a server, up to limit.
func (srv *server) failed(limit time.Duration) {
	srv.delay = min(max(firstDelay, 2*srv.delay), limit)
	srv.next = time.Now().Add(srv.delay - srv.delay/10 + rand.N(srv.delay/5+1))
}

// result is the result of an attempt to follow a server: a stream, or else the answer to /lookup.
type result struct {
	from *server
	*stream
	answer view
}

// find returns the first stream that has sent the topic, or nil when ctx ends. It tries the next server when those
// before have failed, or have not answered within attemptDelay. Each server is tried again until one can be followed.
// Meanwhile find sends views of their answers to /lookup.
func (s *source) find(ctx context.Context) *stream {
	searching, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	results := make(chan result)
	known := pollResults{}
	turn := time.NewTimer(0)
	defer turn.Stop()
	for started := 0; ; {
		select {
		case <-turn.C:
			srv := s.order[started]
			all.Go(func() { s.tryServer(ctx, searching, srv, results) })
			if started++; started < len(s.order) {
				turn.Reset(attemptDelay)
			}
		case r := <-results:
			if r.stream != nil {
				return r.stream
			}
			s.send(ctx, known.add(r.from, r.answer, len(s.order), time.Now()))
			if started < len(s.order) {
				turn.Reset(0)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// pollResults holds each server's last response to /lookup. A producer is missing only if none of
// them lists it, because stock nsqlookupds do not know each other's producers.
type pollResults map[*server]pollResult

type pollResult struct {
	view
	received time.Time
}

// add stores a response and returns the view of all responses. servers is the number of servers.
func (r pollResults) add(from *server, response view, servers int, now time.Time) view {
	v := response
	v.since = r[from].received
	r[from] = pollResult{view: response, received: now}
	v.complete = v.complete && len(r) == servers
	for srv, other := range r {
		if srv != from {
			v.listedEarlier = append(v.listedEarlier, other.producers...)
			v.complete = v.complete && other.complete
		}
	}
	return v
}

// tryServer tries to follow one server, and polls it, until it can be followed or searching ends. The stream ends with
// ctx.
func (s *source) tryServer(ctx, searching context.Context, srv *server, results chan<- result) {
	for {
		sleep(searching, time.Until(srv.next))
		if searching.Err() != nil {
			return
		}
		r := result{from: srv}
		var err error
		if r.stream, err = s.open(ctx, searching, srv); err != nil {
			s.d.log.Debug("cannot follow a replica", "replica", srv.base, "error", err)
			r.answer = s.poll(searching, srv)
			limit := lastDelay
			if errors.Is(err, errNoWatch) {
				limit = s.d.cfg.PollInterval
			}
			srv.failed(limit)
		}
		select {
		case results <- r:
		case <-searching.Done():
			if r.stream != nil {
				r.close()
			}
			return
		}
		if r.stream != nil {
			return
		}
	}
}

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// send sends a view to the connector. It blocks until the connector takes it or ctx ends.
func (s *source) send(ctx context.Context, v view) {
	select {
	case s.views <- v:
	case <-ctx.Done():
	}
}
