package httpapi

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"runtime/debug"

	"github.com/julienschmidt/httprouter"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
)

// Kind classifies a route by the permission that it requires.
type Kind string

// The kinds of routes.
const (
	Read  Kind = auth.Read  // reads the registry or the cluster status
	Write Kind = auth.Write // changes the registry
	Admin Kind = auth.Admin // changes the cluster, or saves or replaces the whole registry
	Debug Kind = auth.Debug // exposes internals of the process, and may slow it down
)

// String returns the name of the permission.
func (k Kind) String() string { return string(k) }

// Route describes one route of the API.
type Route struct {
	Method string
	Path   string
	Kind   Kind
}

// handlerFunc returns the response to a request. A handler may use w only to set deadlines, unless
// it writes the response itself and returns formSent.
type handlerFunc func(s *Server, w http.ResponseWriter, r *http.Request) response

// entry is a Route together with its handler. The handler is in either the respond field or the raw
// field. A raw handler writes the response itself, and its requests are not logged.
type entry struct {
	Route
	respond handlerFunc
	raw     http.Handler
	quiet   bool // disables the request log, for routes that the console polls
}

// Routes returns the table of all routes.
func Routes() []Route {
	var routes []Route
	for _, e := range table() {
		routes = append(routes, e.Route)
	}
	return routes
}

// channelsPath is where an nsqd fetches the channels of a new topic.
const channelsPath = "/channels"

// table lists every route. openapi/openapi.yaml describes each of them.
func table() []entry {
	return []entry{
		onGet(Read, "/ping", (*Server).ping),
		onGet(Read, "/info", (*Server).showInfo),
		onGet(Read, "/lookup", withTopic((*Server).lookup)),
		onGet(Read, "/topics", (*Server).topics),
		onGet(Read, channelsPath, withTopic((*Server).channels)),
		onGet(Read, "/nodes", (*Server).nodes),
		onGet(Read, "/publishers", withQuery((*Server).publishers)),
		onGet(Read, watchPath, (*Server).watch),
		onGet(Read, api.QueuesPath, withQuery((*Server).queues)),

		onPost(Write, "/topic/create", withTopic((*Server).createTopic)),
		onPost(Write, "/topic/delete", withTopic((*Server).deleteTopic)),
		onPost(Write, "/topic/undelete", noDryRun(withTopic((*Server).undeleteTopic))),
		onPost(Write, "/topic/tombstone", withTopic((*Server).tombstone)),
		onPost(Write, api.RecordPausePath, noDryRun(withTopic((*Server).recordPause))),
		onPost(Write, "/producer/drain", noDryRun(withQuery((*Server).drain))),
		onPost(Write, "/channel/create", withChannel(fsm.CreateChannel)),
		onPost(Write, "/channel/delete", withChannel(fsm.DeleteChannel)),
		onPost(Write, "/channel/undelete", noDryRun(withTopic((*Server).undeleteChannel))),
		onPost(Write, applyPath, noDryRun((*Server).apply)),

		onGet(Read, "/livez", (*Server).live),
		onGet(Read, "/readyz", (*Server).ready),
		onGet(Read, "/metrics", (*Server).showMetrics),
		onGet(Read, "/metrics/topics", (*Server).showTopicMetrics),
		onGet(Read, queueMetricsPath, (*Server).showQueueMetrics),
		onGet(Read, "/sd/nsqd", (*Server).discoverNsqds),
		onGet(Read, "/openapi.json", (*Server).describe),
		onGet(Read, "/cluster/status", (*Server).status),
		onGet(Read, "/cluster/history", withQuery((*Server).history)),
		onGet(Read, "/cluster/fingerprint", withQuery((*Server).fingerprint)),
		onGet(Read, "/cluster/nsqds", (*Server).nsqds),
		onGet(Read, api.ChannelStatesPath, withQuery((*Server).channelStates)),
		onGet(Read, api.MissingChannelsPath, withQuery((*Server).missingChannels)),
		onGet(Read, api.PausesPath, withTopic((*Server).pauses)),
		{Route: Route{http.MethodGet, overviewPath, Read}, respond: (*Server).overview, quiet: true},

		onPost(Admin, "/cluster/join", noDryRun(withQuery((*Server).join))),
		onPost(Admin, "/cluster/leave", noDryRun(withQuery((*Server).leave))),
		onPost(Admin, "/cluster/remove", noDryRun(withQuery((*Server).remove))),
		onPost(Admin, "/cluster/transfer", noDryRun(withQuery((*Server).transfer))),
		onGet(Read, "/cluster/keyring", withQuery((*Server).keyring)),
		onPost(Admin, "/cluster/keyring", noDryRun(withQuery((*Server).keyring))),
		onGet(Admin, snapshotPath, withQuery((*Server).snapshot)),
		onPost(Admin, savedPath, noDryRun(withQuery((*Server).snapshotSaved))),
		onPost(Admin, restorePath, noDryRun((*Server).restore)),
		onPost(Admin, previewPath, (*Server).restore),
		onPost(Admin, restoreTopicsPath, (*Server).restore),

		// These are exactly the profiles that nsqlookupd serves.
		onGet(Debug, "/debug", (*Server).debug),
		profile(http.MethodGet, "/debug/pprof", pprof.Index),
		profile(http.MethodGet, "/debug/pprof/cmdline", pprof.Cmdline),
		profile(http.MethodGet, symbolPath, pprof.Symbol),
		profile(http.MethodPost, symbolPath, pprof.Symbol),
		profile(http.MethodGet, "/debug/pprof/profile", pprof.Profile),
		profile(http.MethodGet, "/debug/pprof/heap", pprof.Handler("heap").ServeHTTP),
		profile(http.MethodGet, "/debug/pprof/goroutine", pprof.Handler("goroutine").ServeHTTP),
		profile(http.MethodGet, "/debug/pprof/block", pprof.Handler("block").ServeHTTP),
		profile(http.MethodGet, "/debug/pprof/threadcreate", pprof.Handler("threadcreate").ServeHTTP),
	}
}

func onGet(kind Kind, path string, h handlerFunc) entry {
	return entry{Route: Route{http.MethodGet, path, kind}, respond: h}
}

func onPost(kind Kind, path string, h handlerFunc) entry {
	return entry{Route: Route{http.MethodPost, path, kind}, respond: h}
}

func profile(method, path string, h http.HandlerFunc) entry {
	return entry{Route: Route{method, path, Debug}, raw: h}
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
	// The console has no route of its own, so that API clients still get nsqlookupd's 404.
	router.NotFound = console.Handler(s.always(responseNotFound))
	router.MethodNotAllowed = s.always(responseMethodNotAllowed)
	internalError := s.always(responseInternalError)
	router.PanicHandler = func(w http.ResponseWriter, r *http.Request, p any) {
		s.log.Error(fmt.Sprintf("HTTP: panic in a handler: %v", p),
			"method", r.Method, "path", r.URL.Path, "stack", string(debug.Stack()))
		internalError.ServeHTTP(w, r)
	}
	for _, e := range table() {
		respond := s.counted(s.metrics.Route(e.Method, e.Path), s.audited(e, s.unlessAbandoned(e)))
		handle := s.handle(respond)
		if e.raw != nil {
			handle = func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) { e.raw.ServeHTTP(w, r) }
		} else if e.quiet {
			handle = func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) {
				respond(s, w, r).write(w, nil)
			}
		}
		handle = s.authorize(e, s.rejectWebPages(e, handle))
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
