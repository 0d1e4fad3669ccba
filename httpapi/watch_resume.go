package httpapi

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// resumeWait is how long a stream waits for this replica to reach the client's last event. Then the client is sent to
// another replica.
const resumeWait = time.Second

// resumption says how a stream continues for a client that names the last event that it has seen.
type resumption uint8

const (
	resumeFromStart  resumption = iota // the client must forget what it has, and gets everything
	resumeFromCursor                   // the client gets what has changed since
	resumeElsewhere                    // this replica may lack what the client has
)

// resumptionAfter returns how a client resumes after an event at a replica that has applied the log of a cluster up to
// index. confirmed says that the cluster had committed no more when the client asked. Then a later event is of a log
// that was lost.
func resumptionAfter(last cursor, clusterID string, index uint64, confirmed bool) resumption {
	switch {
	case !last.isOf(clusterID):
		return resumeFromStart
	case last.index <= index:
		return resumeFromCursor
	case confirmed:
		return resumeFromStart
	}
	return resumeElsewhere
}

// resumption returns how a stream continues after the last event that its client has seen. It asks
// the leader how far the log goes, but only if the client is ahead of this replica.
func (s *Server) resumption(ctx context.Context, q watchQuery, clusterID string) resumption {
	if !q.resumes {
		return resumeFromStart
	}
	state, err := s.cfg.Replica.ReadFresh(ctx, consistency.Local, "")
	if err != nil {
		return resumeElsewhere
	}
	how := resumptionAfter(q.last, clusterID, state.Index(), false)
	if how != resumeElsewhere {
		return how
	}
	ctx, cancel := context.WithTimeout(ctx, resumeWait)
	defer cancel()
	if state, err = s.cfg.Replica.ReadFresh(ctx, consistency.Linearizable, ""); err != nil {
		return resumeElsewhere
	}
	return resumptionAfter(q.last, clusterID, state.Index(), true)
}
