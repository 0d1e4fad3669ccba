package httpapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func (s *Server) status(w http.ResponseWriter, r *http.Request) response {
	return s.encode(w, s.currentStatus(r))
}

// catchUpWait is how long a status request waits for this replica to catch up with the leader, so
// that every replica shows the effect of the operator's last command.
const catchUpWait = 250 * time.Millisecond

// currentStatus returns the cluster status, without the findings about topics that the client may
// not read.
func (s *Server) currentStatus(r *http.Request) api.Status {
	if _, _, leader, _ := s.cfg.Replica.Position(); leader != "" {
		ctx, cancel := context.WithTimeout(r.Context(), catchUpWait)
		defer cancel()
		// If this fails, the status is merely less current.
		_, _ = s.cfg.Replica.ReadFresh(ctx, consistency.Leader, "")
	}
	status := s.cfg.Replica.Status(r.Context())
	status.Registry.WithoutChannels = s.cfg.Channels.Lacking()
	if visible := visibleTopics(r); visible != nil {
		status.Findings = slices.DeleteFunc(status.Findings, func(f api.Finding) bool {
			return !diag.IsVisible(f, visible)
		})
		for i := range status.Findings {
			status.Findings[i].Offline = nil // The list names other topics and their nsqds.
		}
		status.Summary = findings.Summarize(&status)
		for i := range status.Members {
			status.Members[i].ClientTLS = status.Members[i].ClientTLS.WithoutAddresses()
		}
	}
	return status
}

func (s *Server) fingerprint(w http.ResponseWriter, r *http.Request, q query) response {
	index, ok := q.index()
	if !ok {
		return responseInvalidIndex
	}
	at, fp, err := s.cfg.Replica.Fingerprint(r.Context(), index)
	if err != nil {
		return s.requestError(r, err)
	}
	return s.encode(w, struct {
		Index       uint64 `json:"index"`
		Fingerprint string `json:"fingerprint"`
	}{at, fp.String()})
}
