package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/julienschmidt/httprouter"

	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// callerKey is the key of the auth.Caller in a request's context.
type callerKey struct{}

// authorize returns a handler that refuses clients without the permission for a route. Without an
// auth file everything is allowed, as in nsqlookupd.
func (s *Server) authorize(e entry, next httprouter.Handle) httprouter.Handle {
	if s.cfg.Auth == nil || openToAll[e.Path] {
		return next
	}
	return func(w http.ResponseWriter, r *http.Request, p httprouter.Params) {
		shown := credentialsOf(r)
		caller, err := s.cfg.Auth.Identify(shown, time.Now())
		result := "allowed"
		if err != nil {
			result = "invalid_token"
		} else {
			err = caller.May(e.Kind.String(), r.URL.Query()["topic"]...)
		}
		r = r.WithContext(context.WithValue(r.Context(), callerKey{}, caller))
		if err != nil {
			a := refusalAnswer(w, shown, err)
			if e.Path == channelsPath {
				s.cfg.Channels.Refused(r.RemoteAddr)
			}
			if result == "allowed" {
				result = map[int]string{
					http.StatusUnauthorized: "unauthorized",
					http.StatusForbidden:    "forbidden",
				}[a.code]
			}
			s.cfg.Counters.Add(counters.Auth, "http", result)
			refused := s.audited(e, func(*Server, http.ResponseWriter, *http.Request) answer { return a })
			s.handle(s.counted(s.metrics.Route(e.Method, e.Path), refused))(w, r, p)
			return
		}
		s.cfg.Counters.Add(counters.Auth, "http", result)
		next(w, r, p)
	}
}

// audited returns h, which then also logs an audit record of each change and each administrative request. A record has
// the caller, the request, the answer, and the index of the log after it. Without an auth file it returns h itself,
// because the callers have no names then.
func (s *Server) audited(e entry, h handlerFunc) handlerFunc {
	if s.cfg.Auth == nil || e.Kind != Write && e.Kind != Admin {
		return h
	}
	return func(s *Server, w http.ResponseWriter, r *http.Request) answer {
		a := h(s, w, r)
		caller, _ := r.Context().Value(callerKey{}).(auth.Caller)
		applied, _, _, _ := s.cfg.Replica.Position()
		s.log.Info("audit", "caller", caller.String(), "address", r.RemoteAddr, "request", r.Method+" "+loggedURI(r),
			"result", a.code, "applied_index", applied)
		return a
	}
}

// refusalAnswer returns 401 for a client without a valid token or a certificate, and otherwise 403.
// nsqd never gets a 403, because it has neither, and would take the answer for a redirect to port
// 0.
func refusalAnswer(w http.ResponseWriter, shown auth.Credentials, err error) answer {
	code, word := http.StatusForbidden, "FORBIDDEN"
	if errors.As(err, new(*auth.UnauthorizedError)) || shown.Token == "" && shown.Certificate == nil {
		code, word = http.StatusUnauthorized, "UNAUTHORIZED"
		w.Header().Set("WWW-Authenticate", `Bearer realm="raftlookupd"`)
	}
	return refusal(code, word, err.Error())
}

// credentialsOf returns what a request shows of its client. The token is in Authorization, as
// Bearer or as the user name of Basic, or in ?access_token= for clients that cannot set a header.
func credentialsOf(r *http.Request) auth.Credentials {
	c := auth.Credentials{Token: r.URL.Query().Get("access_token")}
	if kind, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(kind, "Bearer") {
		c.Token = strings.TrimSpace(token)
	} else if user, password, is := r.BasicAuth(); is {
		c.Token = cmp.Or(user, password)
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 { // only a verified certificate counts
		c.Certificate = r.TLS.VerifiedChains[0][0]
	}
	if address, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		c.Address = address.Addr()
	}
	return c
}

// visibleTopics returns a function that reports whether the client may read a topic, or nil if it may read all.
func visibleTopics(r *http.Request) func(topic string) bool {
	caller, authorized := r.Context().Value(callerKey{}).(auth.Caller)
	if !authorized {
		return nil
	}
	return caller.Visible(auth.Read)
}

// authorizeAgain returns what visibleTopics returns under the present rules, or an error if the
// client of a long read may not go on with it.
func (s *Server) authorizeAgain(r *http.Request) (visible func(topic string) bool, err error) {
	if s.cfg.Auth == nil {
		return nil, nil
	}
	caller, err := s.cfg.Auth.Identify(credentialsOf(r), time.Now())
	if err != nil {
		return nil, err
	}
	return caller.Visible(auth.Read), caller.May(auth.Read, r.URL.Query()["topic"]...)
}

// loggedURI returns the path and the query of a request for the log, without its token. It leaves
// out what is malformed, because that may have a token too.
func loggedURI(r *http.Request) string {
	if !strings.ContainsAny(r.URL.RawQuery, "%;") && !strings.Contains(r.URL.RawQuery, "access_token") {
		return r.URL.RequestURI()
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err == nil && !query.Has("access_token") {
		return r.URL.RequestURI()
	}
	if query.Has("access_token") {
		query.Set("access_token", "hidden")
	}
	return (&url.URL{Path: r.URL.Path, RawQuery: query.Encode()}).RequestURI()
}
