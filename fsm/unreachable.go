package fsm

import (
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// A replica reports a session as unreachable while the connection is open, but the nsqd's machine acknowledges
// nothing on it. The report is the requester of a SetActive, which earlier releases ignore. It must therefore not
// influence what the fingerprint covers, and the nsqd stays in lookups.

const unreachablePrefix = "unreachable since "

// UnreachableSince adds to a SetActive that the nsqd's machine last responded at this Unix time, in milliseconds. A
// SetActive without it, or with 0, says that the machine responds.
func (c Change) UnreachableSince(millis int64) Change {
	if millis > 0 {
		c.By.Caller = unreachablePrefix + strconv.FormatInt(millis, 10)
	}
	return c
}

// unreachableSince reverses UnreachableSince.
func (c *Change) unreachableSince() int64 {
	text, found := strings.CutPrefix(c.By.Caller, unreachablePrefix)
	millis, err := strconv.ParseInt(text, 10, 64)
	if !found || err != nil {
		return 0
	}
	return max(millis, 0)
}

// unreachableSince returns when the nsqd's machine last responded to any replica, or 0 unless all sessions are
// unreachable.
func (p *producer) unreachableSince() (millis int64) {
	for _, s := range p.sessions {
		if s.unreachableSince == 0 {
			return 0
		}
		millis = max(millis, s.unreachableSince)
	}
	return millis
}

// appendUnreachable appends a record of unreachableKind for each unreachable session of the producer.
func (p *producer) appendUnreachable(records []history.Record) []history.Record {
	for _, s := range p.sessions {
		if s.unreachableSince != 0 {
			records = append(records, history.Record{
				Kind:     unreachableKind,
				Index:    s.serial,
				Time:     history.At(s.unreachableSince),
				Producer: history.Producer(p.key),
			})
		}
	}
	return records
}

// restoreUnreachable reverses appendUnreachable, in a registry that has published no State yet.
func (r *Registry) restoreUnreachable(rec *history.Record) {
	if p := r.producer(ProducerKey(rec.Producer)); p != nil {
		for _, s := range p.sessions {
			if s.serial == rec.Index {
				s.unreachableSince = rec.Time.UnixMilli() //nolint:forbidigo // The time comes from the log.
			}
		}
	}
}
