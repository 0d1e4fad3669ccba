package httpapi

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/networks"
)

// maxWait is the highest ?wait=, and defaultWait the one of a request that has only ?index=.
const (
	maxWait     = 10 * time.Minute
	defaultWait = 30 * time.Second
)

var (
	answerInvalidConsistency = message(http.StatusBadRequest, "INVALID_ARG_CONSISTENCY")
	answerInvalidMaxStale    = message(http.StatusBadRequest, "INVALID_ARG_MAX_STALE")
	answerInvalidWait        = message(http.StatusBadRequest, "INVALID_ARG_WAIT")
	answerInvalidNearest     = message(http.StatusBadRequest, "INVALID_ARG_NEAREST")
)

func (s *Server) ping(http.ResponseWriter, *http.Request) answer { return answerOK }

func (s *Server) showInfo(http.ResponseWriter, *http.Request) answer {
	return answer{code: http.StatusOK, form: formJSON, body: s.info}
}

func (s *Server) lookup(w http.ResponseWriter, r *http.Request, q query, topic string) answer {
	return s.read(w, r, q, resource{WatchKey: fsm.WatchKey{Topic: topic}})
}

func (s *Server) channels(w http.ResponseWriter, r *http.Request, q query, topic string) answer {
	s.cfg.Channels.Served(r.RemoteAddr)
	return s.read(w, r, q, resource{WatchKey: fsm.WatchKey{Topic: topic}, channels: true})
}

func (s *Server) topics(w http.ResponseWriter, r *http.Request) answer {
	q := lenientQuery(r)
	if with, _ := q.get("channels"); with == "true" {
		return s.read(w, r, q, resource{WatchKey: fsm.WatchKey{All: true}}) // because a channel may change alone
	}
	return s.read(w, r, q, resource{WatchKey: fsm.WatchKey{Topics: true}})
}

func (s *Server) nodes(w http.ResponseWriter, r *http.Request) answer {
	return s.read(w, r, lenientQuery(r), resource{WatchKey: fsm.WatchKey{Nodes: true}})
}

func (s *Server) publishers(w http.ResponseWriter, r *http.Request, q query) answer {
	topic, _ := q.get("topic")
	if topic != "" && !fsm.ValidName(topic) {
		return answerInvalidTopic
	}
	topic = strings.Clone(topic) // not the whole request, should this wait
	return s.read(w, r, q, resource{WatchKey: fsm.WatchKey{Nodes: true}, publishers: &topic})
}

// read returns the answer to a read: at once, or with ?index= when the resource has changed after that.
func (s *Server) read(w http.ResponseWriter, r *http.Request, q query, res resource) answer {
	o := s.optionsOf(res)
	if problem := o.parse(q); problem != nil {
		return *problem
	}
	if problem := o.parseClient(r, q); problem != nil {
		return *problem
	}
	if o.after.index == 0 {
		return s.readNow(r, &o)
	}
	return s.readAfter(w, r, o)
}

// readOptions are what a read shows, and the parameters that all reads take.
type readOptions struct {
	resource
	level    consistency.Level
	given    bool          // the client has named the level
	maxStale time.Duration // negative: any
	after    cursor        // answer once the resource has changed after this; index 0: at once
	wait     time.Duration // but after this time at the latest
	asked    time.Time     // when the request came, and the client had that index already
	tags     []string      // of If-None-Match
	client   networks.Client
	// visible reports whether the client may read a topic; nil if it may read all.
	visible func(topic string) bool
}

// optionsOf returns the parameters of a read for which the client has named none.
func (s *Server) optionsOf(res resource) readOptions {
	return readOptions{resource: res, level: s.cfg.Consistency, maxStale: -1, wait: defaultWait}
}

// leavesOut reports whether the answer may lack topics that the client may not read.
func (o *readOptions) leavesOut() bool { return o.visible != nil && o.Topic == "" }

// parse reads the parameters that all reads take. If problem is not nil, it is the answer.
func (o *readOptions) parse(q query) (problem *answer) {
	if o.Topic != "" && q.isSingle() { // it has only the topic
		return nil
	}
	if text, ok := q.get("consistency"); ok {
		var err error
		if o.level, err = consistency.Parse(text); err != nil {
			return &answerInvalidConsistency
		}
		o.given = true
	}
	if text, ok := q.get("max_stale"); ok {
		var err error
		if o.maxStale, err = time.ParseDuration(text); err != nil || o.maxStale < 0 {
			return &answerInvalidMaxStale
		}
	}
	if text, ok := q.get("index"); ok {
		var err error
		if o.after.index, err = strconv.ParseUint(text, 10, 64); err != nil {
			return &answerInvalidIndex
		}
		cluster, _ := q.get("cluster")
		o.after.cluster = strings.Clone(cluster) // not the whole request, should this wait
		o.asked = time.Now()
	}
	if text, ok := q.get("wait"); ok {
		var err error
		if o.wait, err = time.ParseDuration(text); err != nil || o.wait < 0 {
			return &answerInvalidWait
		}
		o.wait = min(o.wait, maxWait)
	}
	return nil
}

// parseClient notes what is known of the client. If problem is not nil, it is the answer.
func (o *readOptions) parseClient(r *http.Request, q query) (problem *answer) {
	o.visible, o.tags = visibleTopics(r), r.Header["If-None-Match"]
	if o.Topics || o.All || o.channels { // it shows no nsqds
		return nil
	}
	o.client.Remote = r.RemoteAddr
	if o.publishers == nil && (o.Nodes || q.isSingle()) {
		return nil
	}
	zone, _ := q.get("zone")
	region, _ := q.get("region")
	// not the whole request, should this wait
	o.client.Zone, o.client.Region = strings.Clone(zone), strings.Clone(region)
	if text, ok := q.get("nearest"); ok {
		var err error
		if o.client.Nearest, err = strconv.Atoi(text); err != nil || o.client.Nearest < 0 {
			return &answerInvalidNearest
		}
	}
	return nil
}
