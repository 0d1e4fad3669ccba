package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/findings"
)

var responseInvalidTolerate = message(http.StatusBadRequest, "INVALID_ARG_TOLERATE")

func (s *Server) live(http.ResponseWriter, *http.Request) response { return responseOK }

func (s *Server) ready(_ http.ResponseWriter, r *http.Request) response {
	s.checkOutdated() // Clients are released by the time that a health check fails.
	ok, reason := s.cfg.Replica.Ready()
	q := lenientQuery(r)
	if purpose, _ := q.get("for"); purpose == "lookups" {
		ok, reason = s.cfg.Replica.ReadyForLookups()
	}
	if text, given := q.get("tolerate"); given {
		failures, err := strconv.Atoi(text)
		if err != nil || failures < 0 {
			return responseInvalidTolerate
		}
		if ok {
			status := s.currentStatus(r)
			reason = strings.Join(findings.WhyUnsafe(&status, findings.Outage{LostVoters: failures}), "; ")
			ok = reason == ""
		}
	}
	if _, verbose := q.get("verbose"); verbose {
		return s.verboseReady(ok, reason)
	}
	if !ok {
		return message(http.StatusServiceUnavailable, reason)
	}
	return responseOK
}

// verboseReady returns a plain-text readiness report, with one fact per line.
func (s *Server) verboseReady(ok bool, reason string) response {
	applied, cluster, leader, contact := s.cfg.Replica.Position()
	code := http.StatusOK
	is := "yes"
	if !ok {
		code, is = http.StatusServiceUnavailable, "no"
	}
	if reason != "" {
		is += ": " + reason
	}
	caughtUp := "never"
	if contact >= 0 {
		caughtUp = contact.Round(time.Millisecond).String() + " ago"
	}
	body := fmt.Appendf(nil, "ready: %s\n", is)
	if why := s.cfg.Replica.WaitingFor(); why != "" {
		body = fmt.Appendf(body, "waiting for: %s\n", why)
	}
	return response{
		code: code,
		form: formPlain,
		body: fmt.Appendf(body,
			"cluster: %s\nleader: %s\ncaught up with the leader: %s\napplied index: %d\n",
			cmp.Or(cluster, "none"), cmp.Or(leader, "none is known"), caughtUp, applied),
	}
}
