package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/views"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

const (
	overviewPath = "/cluster/overview"
	overviewRows = 20 // the maximum length of each list
)

// overview is the body of /cluster/overview. If the request has the view parameter, the body holds
// the data for that view of the console. Without the parameter, it holds the Topics, Nsqds, Hidden
// and Changes lists. The view and the lists are omitted until the replica has a registry to serve.
type overview struct {
	Status api.Status `json:"status"`
	CAFile string     `json:"cacert"` // see Server.CAFile
	// Auth is true if there is an auth file, in which case lookupctl may need a token.
	Auth    bool                   `json:"auth"`
	Topics  *listing[fsm.TopicRow] `json:"topics"`
	Nsqds   *listing[nsqdRow]      `json:"nsqds"`
	Hidden  *listing[hiddenRow]    `json:"hidden"`  // ordered by expiry
	Changes []history.Record       `json:"changes"` // the most recent changes, oldest first
	// Now is the time on the replica's clock, from which the console computes ages.
	Now time.Time `json:"now"`
	views.Views
}

// listing is one page of a list, with the total number of matches.
type listing[T any] struct {
	Found int `json:"found"`
	Rows  []T `json:"rows"`
}

type nsqdRow struct {
	fsm.ProducerRow
	// SilentMS is the time since this replica last heard from the nsqd, or -1 if the nsqd is not
	// connected to it.
	SilentMS int64 `json:"silent_ms"`
}

// hiddenRow is an nsqd that a tombstone hides from a topic.
type hiddenRow struct {
	Topic  string `json:"topic"`
	Nsqd   string `json:"nsqd"`    // broadcast_address:tcp_port
	LeftMS int64  `json:"left_ms"` // time until the tombstone expires
}

// hidden returns the tombstones that will expire soonest. It includes only topics that the client
// may read.
func (s *Server) hidden(state *fsm.State, visible func(topic string) bool) *listing[hiddenRow] {
	all := &listing[hiddenRow]{Rows: []hiddenRow{}}
	keepFirst := func() {
		slices.SortStableFunc(all.Rows, func(a, b hiddenRow) int { return cmp.Compare(a.LeftMS, b.LeftMS) })
		all.Rows = all.Rows[:min(len(all.Rows), overviewRows)]
	}
	for e := range state.Tombstones {
		if visible == nil || visible(e.Topic) {
			_, until := s.cfg.Replica.Tombstone(e.ID)
			all.Found++
			all.Rows = append(all.Rows,
				hiddenRow{e.Topic, e.Producer.String(), max(0, time.Until(until).Milliseconds())})
			if len(all.Rows) == 2*overviewRows {
				keepFirst()
			}
		}
	}
	keepFirst()
	return all
}

func (s *Server) overview(w http.ResponseWriter, r *http.Request) response {
	q := lenientQuery(r)
	viewQuery, err := views.ParseQuery(func(name string) string {
		value, _ := q.get(name)
		return value
	})
	if err != nil {
		return errorWithReason(http.StatusBadRequest, "INVALID_REQUEST", err.Error())
	}

	o := overview{Status: s.currentStatus(r), Auth: s.cfg.Auth != nil}
	if file := s.CAFile.Load(); file != nil {
		o.CAFile = *file
	}
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	switch {
	case err != nil: // Omit the registry's data. The cluster status in the response explains why.
	case viewQuery.HasView():
		o.Views = views.Build(views.Source{
			State:   state,
			Replica: s.cfg.Replica,
			Sampler: s.sampler,
			Status:  o.Status,
			Visible: visibleTopics(r),
		}, viewQuery)
	default:
		s.addLists(&o, state, q, visibleTopics(r))
	}
	o.Now = time.Now()
	return s.encode(w, o)
}

// addLists adds the lists that are returned when a request has no view parameter.
func (s *Server) addLists(o *overview, state *fsm.State, q query, visible func(topic string) bool) {
	topics := fsm.Search{Limit: overviewRows, Visible: visible}
	nsqds := topics
	topics.Text, _ = q.get("topics")
	nsqds.Text, _ = q.get("nsqds")
	from, _ := q.get("topics_from")
	topics.Skip = rowNumber(from)
	from, _ = q.get("nsqds_from")
	nsqds.Skip = rowNumber(from)
	idle, _ := q.get("idle")

	o.Topics = &listing[fsm.TopicRow]{}
	o.Nsqds = &listing[nsqdRow]{Rows: []nsqdRow{}}
	o.Topics.Rows, o.Topics.Found = state.FindTopics(topics, idle == "true")
	o.Hidden = s.hidden(state, topics.Visible)
	o.Changes = state.History(history.Filter{Omit: history.TopicIdle, Limit: overviewRows, Visible: topics.Visible})
	rows, found := state.FindProducers(nsqds)
	o.Nsqds.Found = found
	for _, row := range rows {
		o.Nsqds.Rows = append(o.Nsqds.Rows, nsqdRow{row, s.silence(row)})
	}
}

// rowNumber parses a row offset, and returns 0 if it is invalid.
func rowNumber(text string) int {
	n, _ := strconv.ParseUint(text, 10, 31)
	return int(n)
}

// silence returns the milliseconds since this replica last heard from an nsqd, or -1 if it never
// has.
func (s *Server) silence(row fsm.ProducerRow) int64 {
	var last time.Time
	for _, session := range row.Sessions {
		if at := s.cfg.Replica.LastUpdate(session.SessionKey); at.After(last) {
			last = at
		}
	}
	if last.IsZero() {
		return -1
	}
	return time.Since(last).Milliseconds()
}
