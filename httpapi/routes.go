package httpapi

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"runtime/debug"
	"slices"

	"github.com/julienschmidt/httprouter"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/statuspage"
)

// Kind classifies a route by the permission that it requires.
type Kind uint8

// The kinds of routes.
const (
	Read  Kind = 1 + iota // reads the registry or the cluster status
	Write                 // changes the registry
	Admin                 // changes the cluster, or saves or replaces the whole registry
	Debug                 // exposes internals of the process, and may slow it down
)

// String returns the name of the permission.
func (k Kind) String() string {
	switch k {
	case Read:
		return "read"
	case Write:
		return "write"
	case Admin:
		return "admin"
	case Debug:
		return "debug"
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// Route describes one route of the API.
type Route struct {
	Method string
	Path   string
	Kind   Kind
	Doc    string // a summary of the route
}

// handlerFunc returns the response to a request. It uses w only to set deadlines, unless it returns
// formSent.
type handlerFunc func(s *Server, w http.ResponseWriter, r *http.Request) response

// entry is a Route with its handler, which is either respond or raw. A raw handler writes the
// response itself, and its requests are not logged.
type entry struct {
	Route
	respond handlerFunc
	raw     http.Handler
	quiet   bool // disables the request log, for routes that the web page polls
}

// Routes returns the table of all routes.
func Routes() []Route {
	var routes []Route
	for _, e := range table() {
		routes = append(routes, e.Route)
	}
	return routes
}

func table() []entry {
	return slices.Concat(readEntries(), changeEntries(), clusterEntries(), adminEntries(),
		backupEntries(), watchEntries(), debugEntries())
}

// channelsPath is where an nsqd fetches the channels of a new topic.
const channelsPath = "/channels"

// asReads ends the description of each read.
const asReads = " Takes `consistency`, `max_stale`, `index`, `cluster` and `wait`."

// onGet and onPost return an entry of the table.
func onGet(kind Kind, path, doc string, h handlerFunc) entry {
	return entry{Route: Route{http.MethodGet, path, kind, doc}, respond: h}
}

func onPost(kind Kind, path, doc string, h handlerFunc) entry {
	return entry{Route: Route{http.MethodPost, path, kind, doc}, respond: h}
}

func readEntries() []entry {
	return []entry{
		onGet(Read, "/ping", "OK, as plain text, while the process runs.", (*Server).ping),
		onGet(Read, "/info",
			"The nsqlookupd and raftlookupd versions, and this replica's name, id and process id.",
			(*Server).showInfo),
		onGet(Read, "/lookup", "The channels and the producers of `topic`; 404 TOPIC_NOT_FOUND if it does not exist. "+
			"The nsqds of `zone` and `region` come first; `nearest` leaves out the others if so many remain."+asReads,
			withTopic((*Server).lookup)),
		onGet(Read, "/topics", "All topics, and with `channels=true` also the channels of each."+asReads,
			(*Server).topics),
		onGet(Read, channelsPath, "The channels of `topic`; linearizable if that is possible in half a second."+asReads,
			withTopic((*Server).channels)),
		onGet(Read, "/nodes", "All producers, with their topics and whether each is tombstoned."+asReads,
			(*Server).nodes),
		onGet(Read, "/publishers",
			"The nsqds that accept new messages, starting with those that have `topic`."+asReads,
			withQuery((*Server).publishers)),
	}
}

func changeEntries() []entry {
	return []entry{
		onPost(Write, "/topic/create", "Creates `topic`.", withTopic((*Server).createTopic)),
		onPost(Write, "/topic/delete", "Deletes `topic`, its channels and all registrations of them.",
			withTopic((*Server).deleteTopic)),
		onPost(Write, "/topic/tombstone",
			"Temporarily hides the producer `node` (broadcast_address:http_port) from lookups of `topic`.",
			withTopic((*Server).tombstone)),
		onPost(Write, "/producer/drain",
			"Excludes the nsqd `node` from /publishers and records the `reason`. `undo` ends the drain.",
			withQuery((*Server).drain)),
		onPost(Write, "/channel/create", "Creates `channel` of `topic`, and the topic.",
			withChannel(fsm.CreateChannel)),
		onPost(Write, "/channel/delete", "Deletes `channel` of `topic`; 404 CHANNEL_NOT_FOUND if it does not exist.",
			withChannel(fsm.DeleteChannel)),
		onPost(Write, applyPath,
			"Creates and deletes topics and channels in bulk. The body holds one JSON object per change.",
			(*Server).apply),
	}
}

func clusterEntries() []entry {
	return []entry{
		onGet(Read, "/livez", "OK while the process runs.", (*Server).live),
		onGet(Read, "/readyz",
			"OK if this replica should receive requests, or 503 with the reason. `verbose` adds details. "+
				"With `tolerate`, the cluster must also survive the loss of that many voters.", (*Server).ready),
		onGet(Read, "/cluster/status", "This replica, its registry and the members of the cluster.", (*Server).status),
		onGet(Read, "/metrics", "Metrics of this replica, as text for Prometheus.", (*Server).showMetrics),
		onGet(Read, "/metrics/topics", "The number of channels and producers of each topic, as text for Prometheus.",
			(*Server).showTopicMetrics),
		onGet(Read, "/sd/nsqd", "All nsqds, for the HTTP service discovery of Prometheus.", (*Server).discoverNsqds),
		onGet(Read, "/cluster/history",
			"The most recent changes and who made them. "+
				"Takes `topic`, `producer`, `kind`, `limit`, `index` and `wait`.",
			withQuery((*Server).history)),
		onGet(Read, "/cluster/fingerprint",
			"The fingerprint of the registry at a recent `index`, by default the last one applied.",
			withQuery((*Server).fingerprint)),
		onGet(Read, "/cluster/nsqds", "To which replicas each nsqd is connected.", (*Server).nsqds),
		{
			Route: Route{http.MethodGet, overviewPath, Read,
				"The data for the status page: the cluster status, and a page each of topics and nsqds. " +
					"Takes `topics`, `idle`, `topics_from`, `nsqds` and `nsqds_from`."},
			respond: (*Server).overview,
			quiet:   true,
		},
	}
}

// debugEntries returns /debug and exactly the profiles that nsqlookupd serves.
func debugEntries() []entry {
	raw := func(method, path, doc string, h http.Handler) entry {
		return entry{Route: Route{method, path, Debug, doc}, raw: h}
	}
	const seconds = " With `seconds` it shows what has changed in that time."
	return []entry{
		onGet(Debug, "/debug", "Every registration with the sessions that hold it.", (*Server).debug),
		raw(http.MethodGet, "/debug/pprof", "An index of profiles.", http.HandlerFunc(pprof.Index)),
		raw(http.MethodGet, "/debug/pprof/cmdline", "The command line.", http.HandlerFunc(pprof.Cmdline)),
		raw(http.MethodGet, symbolPath, "The functions at the program counters in the query.",
			http.HandlerFunc(pprof.Symbol)),
		raw(http.MethodPost, symbolPath, "The functions at the program counters in the body.",
			http.HandlerFunc(pprof.Symbol)),
		raw(http.MethodGet, "/debug/pprof/profile", "A CPU profile of `seconds`, 30 by default.",
			http.HandlerFunc(pprof.Profile)),
		raw(http.MethodGet, "/debug/pprof/heap", "A profile of the heap."+seconds, pprof.Handler("heap")),
		raw(http.MethodGet, "/debug/pprof/goroutine", "The stacks of all goroutines."+seconds,
			pprof.Handler("goroutine")),
		raw(http.MethodGet, "/debug/pprof/block", "Where goroutines block."+seconds, pprof.Handler("block")),
		raw(http.MethodGet, "/debug/pprof/threadcreate", "What has created threads."+seconds,
			pprof.Handler("threadcreate")),
	}
}

// monitored lists the routes that respond to HEAD and OPTIONS with the same status as to GET,
// because health checks use those methods: HAProxy's `option httpchk` sends OPTIONS. /ping behaves
// as in nsqlookupd.
var monitored = map[string]bool{"/livez": true, "/readyz": true, "/metrics": true}

// newRouter configures the router as nsqlookupd does (nsqio/nsq, nsqlookupd/http.go), so that
// redirects, 404s, 405s and responses to OPTIONS are identical.
func (s *Server) newRouter() *httprouter.Router {
	router := httprouter.New()
	router.HandleMethodNotAllowed = true
	// The web page has no route of its own, so that API clients still get nsqlookupd's 404.
	router.NotFound = statuspage.Handler(s.always(responseNotFound))
	router.MethodNotAllowed = s.always(responseMethodNotAllowed)
	internalError := s.always(responseInternalError)
	router.PanicHandler = func(w http.ResponseWriter, r *http.Request, p any) {
		s.log.Error(fmt.Sprintf("HTTP: panic in a handler: %v", p),
			"method", r.Method, "path", r.URL.Path, "stack", string(debug.Stack()))
		internalError.ServeHTTP(w, r)
	}
	for _, e := range table() {
		respond := s.counted(s.metrics.Route(e.Method, e.Path), s.audited(e, e.respond))
		handle := s.handle(respond)
		if e.raw != nil {
			handle = func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) { e.raw.ServeHTTP(w, r) }
		} else if e.quiet {
			handle = func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) { respond(s, w, r).write(w) }
		}
		handle = s.authorize(e, handle)
		router.Handle(e.Method, e.Path, handle)
		if monitored[e.Path] {
			router.HEAD(e.Path, handle)
			router.OPTIONS(e.Path, func(w http.ResponseWriter, r *http.Request, p httprouter.Params) {
				w.Header().Set("Allow", "GET, HEAD, OPTIONS")
				handle(w, r, p)
			})
		}
	}
	return router
}

func (s *Server) always(a response) http.Handler {
	h := s.handle(s.counted(s.metrics.Route("", ""), func(*Server, http.ResponseWriter, *http.Request) response {
		return a
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h(w, r, nil) })
}
