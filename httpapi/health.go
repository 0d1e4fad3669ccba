package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

var responseInvalidTolerate = message(http.StatusBadRequest, "INVALID_ARG_TOLERATE")

func (s *Server) live(http.ResponseWriter, *http.Request) response { return responseOK }

func (s *Server) ready(_ http.ResponseWriter, r *http.Request) response {
	ok, reason := s.cfg.Replica.Ready()
	q := lenientQuery(r)
	if text, given := q.get("tolerate"); given {
		failures, err := strconv.Atoi(text)
		if err != nil || failures < 0 {
			return responseInvalidTolerate
		}
		if ok {
			ok, reason = tolerates(s.currentStatus(r).Voting, failures)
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

// tolerates reports whether the cluster keeps its quorum after the given number of voters fail, no
// matter which ones.
func tolerates(v api.Voting, failures int) (ok bool, reason string) {
	if v.Able >= v.Needed && v.MayFail >= failures {
		return true, ""
	}
	return false, fmt.Sprintf("%d of %d voters are healthy, so the cluster tolerates %s",
		v.Able, v.Voters, findings.Count(v.MayFail, "more failure"))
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
