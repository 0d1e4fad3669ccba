package metrics

import (
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// HTTP holds the metrics of the HTTP API. It is safe for concurrent use.
type HTTP struct {
	// Streams is the number of open /watch streams.
	Streams prometheus.Gauge
	// Waiting is the number of blocking reads in progress.
	Waiting prometheus.Gauge

	reads  [consistency.Linearizable + 1][len(readResults)]prometheus.Counter
	routes map[[2]string]*Route
}

// Route counts the requests of one route.
type Route struct {
	requests *prometheus.CounterVec
	frequent map[int]prometheus.Counter
	duration prometheus.Observer
}

// ReadResult is the result of a read.
type ReadResult uint8

const (
	ReadOK ReadResult = iota
	// ReadStale means that the state was staler than the client allows.
	ReadStale
	// ReadUnconfirmed means that /channels was served without confirmation by a quorum.
	ReadUnconfirmed
	// ReadFailed means that no leader or quorum responded in time, or this replica has not caught
	// up.
	ReadFailed
)

var readResults = [...]string{ReadOK: "ok", ReadStale: "stale", ReadUnconfirmed: "unconfirmed", ReadFailed: "failed"}

// NewHTTP registers the metrics of the HTTP API. Each route is a method and a path.
func NewHTTP(to prometheus.Registerer, routes [][2]string) *HTTP {
	with := promauto.With(to)
	requests := with.NewCounterVec(prometheus.CounterOpts{Name: "raftlookupd_http_requests_total",
		Help: "HTTP requests served."}, []string{"path", "method", "code"})
	durations := with.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "raftlookupd_http_request_duration_seconds",
		Buckets: Buckets,
		Help:    "Time to produce a response, excluding blocking reads.",
	}, []string{"path"})
	h := &HTTP{
		Streams: with.NewGauge(prometheus.GaugeOpts{
			Name: "raftlookupd_watch_streams",
			Help: "Open /watch streams.",
		}),
		Waiting: with.NewGauge(prometheus.GaugeOpts{
			Name: "raftlookupd_waiting_reads",
			Help: "Reads with ?index= that wait for a change.",
		}),
		routes: make(map[[2]string]*Route),
	}
	for _, r := range append(routes, [2]string{"other", "other"}) {
		of := &Route{
			requests: requests.MustCurryWith(prometheus.Labels{"method": r[0], "path": r[1]}),
			duration: durations.WithLabelValues(r[1]),
			frequent: make(map[int]prometheus.Counter),
		}
		for _, code := range []int{http.StatusOK, http.StatusNotFound, http.StatusServiceUnavailable} {
			of.frequent[code] = of.requests.WithLabelValues(strconv.Itoa(code))
		}
		h.routes[r] = of
	}
	reads := with.NewCounterVec(prometheus.CounterOpts{Name: "raftlookupd_reads_total",
		Help: "Registry reads by consistency level and result."}, []string{"level", "result"})
	for level := range h.reads {
		for result, name := range readResults {
			h.reads[level][result] = reads.WithLabelValues(consistency.Level(level).String(), name)
		}
	}
	return h
}

// Route returns the metrics of a route. All unknown routes share one set.
func (h *HTTP) Route(method, path string) *Route {
	if r := h.routes[[2]string{method, path}]; r != nil {
		return r
	}
	return h.routes[[2]string{"other", "other"}]
}

// Read counts a read.
func (h *HTTP) Read(level consistency.Level, result ReadResult) { h.reads[level][result].Inc() }

// CountResponse counts a response with the given status code.
func (r *Route) CountResponse(code int) {
	if c := r.frequent[code]; c != nil {
		c.Inc()
		return
	}
	r.requests.WithLabelValues(strconv.Itoa(code)).Inc()
}

// Took records the duration of a request.
func (r *Route) Took(d time.Duration) { r.duration.Observe(d.Seconds()) }
