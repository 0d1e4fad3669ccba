package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

var (
	answerInvalidKind     = message(http.StatusBadRequest, "INVALID_ARG_KIND")
	answerInvalidTolerate = message(http.StatusBadRequest, "INVALID_ARG_TOLERATE")
	answerInvalidLimit    = message(http.StatusBadRequest, "INVALID_ARG_LIMIT")
)

func (s *Server) live(http.ResponseWriter, *http.Request) answer { return answerOK }

func (s *Server) ready(_ http.ResponseWriter, r *http.Request) answer {
	ok, reason := s.cfg.Replica.Ready()
	q := lenientQuery(r)
	if text, given := q.get("tolerate"); given {
		failures, err := strconv.Atoi(text)
		if err != nil || failures < 0 {
			return answerInvalidTolerate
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
	return answerOK
}

// tolerates reports whether the cluster keeps its quorum whichever voters fail, up to the given number.
func tolerates(v api.Voting, failures int) (ok bool, reason string) {
	if v.Able >= v.Needed && v.MayFail >= failures {
		return true, ""
	}
	return false, fmt.Sprintf("%d of %d voters are healthy, so the cluster tolerates %s",
		v.Able, v.Voters, findings.Count(v.MayFail, "more failure"))
}

// verboseReady returns what readiness depends on as text for people, one fact per line.
func (s *Server) verboseReady(ok bool, reason string) answer {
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
	return answer{
		code: code,
		form: formPlain,
		body: fmt.Appendf(body,
			"cluster: %s\nleader: %s\ncaught up with the leader: %s\napplied index: %d\n",
			cmp.Or(cluster, "none"), cmp.Or(leader, "none is known"), caughtUp, applied),
	}
}

func (s *Server) status(w http.ResponseWriter, r *http.Request) answer {
	return s.encode(w, s.currentStatus(r))
}

// catchUpWait is how long a status waits until this replica has applied what the leader has. So it
// shows what the last command has done, at whichever replica.
const catchUpWait = 250 * time.Millisecond

// currentStatus returns the status without findings that name topics which the client may not read.
func (s *Server) currentStatus(r *http.Request) api.Status {
	if _, _, leader, _ := s.cfg.Replica.Position(); leader != "" {
		ctx, cancel := context.WithTimeout(r.Context(), catchUpWait)
		defer cancel()
		_, _ = s.cfg.Replica.ReadFresh(ctx, consistency.Leader, "") // an error means that the status is older
	}
	status := s.cfg.Replica.Status(r.Context())
	status.Registry.WithoutChannels = s.cfg.Channels.Lacking()
	if visible := visibleTopics(r); visible != nil {
		status.Findings = slices.DeleteFunc(status.Findings, func(f api.Finding) bool {
			return findings.MentionsNsqds(f) && len(f.Topics) == 0 ||
				slices.ContainsFunc(f.Topics, func(topic string) bool { return !visible(topic) })
		})
		status.Summary = findings.Summarize(&status)
		for i := range status.Members {
			status.Members[i].ClientTLS = status.Members[i].ClientTLS.WithoutAddresses()
		}
	}
	return status
}

// historyLimit is how many records /cluster/history returns if the client names no limit.
const historyLimit = 100

// history answers with the newest changes. With ?index= it waits until there is one after that index.
func (s *Server) history(w http.ResponseWriter, r *http.Request, q query) answer {
	o := s.optionsOf(resource{})
	if problem := o.parse(q); problem != nil {
		return *problem
	}
	f := history.Filter{Omit: history.TopicIdle, After: o.after.index, Limit: historyLimit, Visible: visibleTopics(r)}
	f.Topic, _ = q.get("topic")
	f.Producer, _ = q.get("producer")
	if text, ok := q.get("kind"); ok {
		if f.Kind, ok = history.ParseKind(text); !ok {
			return answerInvalidKind
		}
	}
	if text, ok := q.get("limit"); ok {
		var err error
		if f.Limit, err = strconv.Atoi(text); err != nil || f.Limit < 1 {
			return answerInvalidLimit
		}
	}
	found, err := s.findHistory(r, o, f)
	if err != nil {
		return s.requestError(r, err)
	}
	return s.encode(w, found)
}

// findHistory returns the records that the filter chooses. If the client has an index, and there is none yet, it blocks
// until there is one, or the wait is over.
func (s *Server) findHistory(r *http.Request, o readOptions, f history.Filter) (found api.History, err error) {
	change := s.cfg.Replica.Watch(fsm.WatchKey{All: true})
	defer change.Stop()
	var over <-chan time.Time
	for {
		state, err := s.cfg.Replica.ReadFresh(r.Context(), o.level, "")
		if err != nil {
			return found, err
		}
		found = api.History{Index: state.Index(), Records: state.History(f)}
		if len(found.Records) > 0 || f.After == 0 {
			return found, nil
		}
		if over == nil {
			if err := s.cfg.Watches.Enter(gate.WaitingRead, r.RemoteAddr); err != nil {
				return found, err
			}
			defer s.cfg.Watches.Leave()
			timer := time.NewTimer(o.wait)
			defer timer.Stop()
			over = timer.C
		}
		select {
		case <-change.C:
		case <-over:
			return found, nil
		case <-s.stopping:
			return found, nil
		case <-r.Context().Done():
			return found, r.Context().Err()
		}
	}
}

func (s *Server) fingerprint(w http.ResponseWriter, r *http.Request, q query) answer {
	var index uint64
	if text, ok := q.get("index"); ok {
		var err error
		if index, err = strconv.ParseUint(text, 10, 64); err != nil {
			return answerInvalidIndex
		}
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

// newMetrics registers the metrics of the server.
func newMetrics(to prometheus.Registerer) *metrics.HTTP {
	var routes [][2]string
	for _, e := range table() {
		if e.raw == nil {
			routes = append(routes, [2]string{e.Method, e.Path})
		}
	}
	return metrics.NewHTTP(to, routes)
}

func (s *Server) showMetrics(w http.ResponseWriter, r *http.Request) answer {
	promhttp.HandlerFor(s.cfg.Metrics, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	return answer{code: http.StatusOK, form: formSent}
}

func (s *Server) showTopicMetrics(w http.ResponseWriter, r *http.Request) answer {
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return s.requestError(r, err)
	}
	visible := visibleTopics(r)
	channels := []byte(
		"# HELP raftlookupd_topic_channels Channels of a topic.\n# TYPE raftlookupd_topic_channels gauge\n")
	producers := []byte(
		"# HELP raftlookupd_topic_producers Producers that a lookup of the topic shows.\n# TYPE raftlookupd_topic_producers gauge\n")
	state.Sizes(func(topic string, ofChannels, ofProducers int) bool {
		if visible == nil || visible(topic) {
			channels = fmt.Appendf(channels, "raftlookupd_topic_channels{topic=%q} %d\n", topic, ofChannels)
			producers = fmt.Appendf(producers, "raftlookupd_topic_producers{topic=%q} %d\n", topic, ofProducers)
		}
		return r.Context().Err() == nil
	})
	s.renewWrite(w)
	return answer{code: http.StatusOK, form: formPlain, body: append(channels, producers...)}
}

// target is a group of targets in the HTTP service discovery of Prometheus.
type target struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// discoverNsqds returns a group for each nsqd. While this replica is not ready it returns an error,
// because Prometheus then keeps what it has.
func (s *Server) discoverNsqds(w http.ResponseWriter, r *http.Request) answer {
	if ok, _ := s.cfg.Replica.Ready(); !ok {
		return answerNotReady
	}
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return s.requestError(r, err)
	}
	nodes := s.visibleNodes(r.RemoteAddr, state, visibleTopics(r))
	targets := make([]target, 0, len(nodes))
	for _, p := range nodes {
		targets = append(targets,
			target{[]string{net.JoinHostPort(p.BroadcastAddress, strconv.Itoa(p.HTTPPort))}, map[string]string{
				"__meta_nsqd_version": p.Version, "__meta_nsqd_hostname": p.Hostname,
				"__meta_nsqd_zone": p.TopologyZone, "__meta_nsqd_region": p.TopologyRegion}})
	}
	return s.encode(w, targets)
}

const (
	overviewPath = "/cluster/overview"
	overviewRows = 20 // of each list
)

// overview is the answer of /cluster/overview. The lists are nil while the replica has no registry to show.
type overview struct {
	Status  api.Status             `json:"status"`
	CAFile  string                 `json:"cacert"` // see Server.CAFile
	Auth    bool                   `json:"auth"`   // there is an auth file, so lookupctl may need a token
	Topics  *listing[fsm.TopicRow] `json:"topics"`
	Nsqds   *listing[nsqdRow]      `json:"nsqds"`
	Hidden  *listing[hiddenRow]    `json:"hidden"`  // the next to be shown again come first
	Changes []history.Record       `json:"changes"` // the newest, oldest first
}

// listing is a page of a list, and the length of the whole list.
type listing[T any] struct {
	Found int `json:"found"`
	Rows  []T `json:"rows"`
}

type nsqdRow struct {
	fsm.ProducerRow
	// SilentMS is the time since this replica last heard the nsqd, in milliseconds; -1 if it has no
	// connection to this one.
	SilentMS int64 `json:"silent_ms"`
}

// hiddenRow is an nsqd that a tombstone hides from a topic.
type hiddenRow struct {
	Topic  string `json:"topic"`
	Nsqd   string `json:"nsqd"`    // broadcast_address:tcp_port
	LeftMS int64  `json:"left_ms"` // until the tombstone ends, in milliseconds
}

// hidden returns the tombstones that end next, on topics that the client may read.
func (s *Server) hidden(state *fsm.State, visible func(topic string) bool) *listing[hiddenRow] {
	all := &listing[hiddenRow]{Rows: []hiddenRow{}}
	state.Tombstones(func(e fsm.Event) bool {
		if visible == nil || visible(e.Topic) {
			_, until := s.cfg.Replica.Tombstone(e.ID)
			all.Rows = append(all.Rows,
				hiddenRow{e.Topic, e.Producer.String(), max(0, time.Until(until).Milliseconds())})
		}
		return true
	})
	all.Found = len(all.Rows)
	slices.SortStableFunc(all.Rows, func(a, b hiddenRow) int { return cmp.Compare(a.LeftMS, b.LeftMS) })
	all.Rows = all.Rows[:min(all.Found, overviewRows)]
	return all
}

func (s *Server) overview(w http.ResponseWriter, r *http.Request) answer {
	o := overview{Status: s.currentStatus(r), Auth: s.cfg.Auth != nil}
	if file := s.CAFile.Load(); file != nil {
		o.CAFile = *file
	}
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return s.encode(w, o)
	}
	q := lenientQuery(r)
	topics := fsm.Search{Limit: overviewRows, Visible: visibleTopics(r)}
	nsqds := topics
	topics.Text, _ = q.get("topics")
	nsqds.Text, _ = q.get("nsqds")
	from, _ := q.get("topics_from")
	topics.Skip = rowNumber(from)
	from, _ = q.get("nsqds_from")
	nsqds.Skip = rowNumber(from)
	idle, _ := q.get("idle")

	o.Topics, o.Nsqds = &listing[fsm.TopicRow]{}, &listing[nsqdRow]{Rows: []nsqdRow{}}
	o.Topics.Rows, o.Topics.Found = state.FindTopics(topics, idle == "true")
	o.Hidden = s.hidden(state, topics.Visible)
	o.Changes = state.History(history.Filter{Omit: history.TopicIdle, Limit: overviewRows, Visible: topics.Visible})
	rows, found := state.FindProducers(nsqds)
	o.Nsqds.Found = found
	for _, row := range rows {
		o.Nsqds.Rows = append(o.Nsqds.Rows, nsqdRow{row, s.silence(row)})
	}
	return s.encode(w, o)
}

// rowNumber returns the number in text, or 0 if there is none.
func rowNumber(text string) int {
	n, _ := strconv.ParseUint(text, 10, 31)
	return int(n)
}

// silence returns the milliseconds since this replica last heard an nsqd, or -1.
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
