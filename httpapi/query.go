package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

const (
	// maxPairs is the most parameters that url.ParseQuery accepts.
	maxPairs = 10_000
	// maxPlainPairs is the most parameters of a query that is searched instead of parsed.
	maxPlainPairs = 64
)

var answerTooManyPairs = refusal(http.StatusBadRequest, "INVALID_REQUEST",
	fmt.Sprintf("the query exceeds the limit of %d parameters", maxPairs))

// query is a parsed query string. One without escapes, as nearly all are, stays a string that get searches, so that
// nothing is allocated.
type query struct {
	raw    string
	values url.Values // not nil when raw is not plain
}

// parseQuery returns an error if and only if url.ParseQuery does.
func parseQuery(raw string) (query, error) {
	// Without '%' and '+' there is nothing to unescape; ';' is always an error.
	if !strings.ContainsAny(raw, "%+;") && strings.Count(raw, "&") < maxPlainPairs {
		return query{raw: raw}, nil
	}
	values, err := url.ParseQuery(raw)
	return query{values: values}, err
}

// isSingle reports whether the query surely has no second pair. Most lookups have only a topic.
func (q query) isSingle() bool { return q.values == nil && strings.IndexByte(q.raw, '&') < 0 }

// get returns the first value of the key, and whether the key is there. The key is not "".
func (q query) get(key string) (string, bool) {
	if q.values != nil {
		if v := q.values[key]; len(v) > 0 {
			return v[0], true
		}
		return "", false
	}
	for rest := q.raw; rest != ""; {
		var pair string
		pair, rest, _ = strings.Cut(rest, "&")
		if name, value, _ := strings.Cut(pair, "="); name == key {
			return value, true
		}
	}
	return "", false
}

// params returns the query, and reads the body to its end, as nsqlookupd does for routes with parameters (nsqio/nsq,
// internal/http_api/req_params.go). If problem is not nil, it is the response.
func params(r *http.Request) (q query, problem *answer) {
	q, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		if strings.Count(r.URL.RawQuery, "&") >= maxPairs {
			return query{}, &answerTooManyPairs
		}
		return query{}, &answerInvalidRequest
	}
	if r.Body == nil || r.Body == http.NoBody {
		return q, nil
	}
	// At the body's end net/http lifts the deadline that guard has set.
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		return query{}, bodyAnswer(err)
	}
	return q, nil
}

// withQuery returns a handler that calls h with the query, unless params fails.
func withQuery(h func(*Server, http.ResponseWriter, *http.Request, query) answer) handlerFunc {
	return func(s *Server, w http.ResponseWriter, r *http.Request) answer {
		q, problem := params(r)
		if problem != nil {
			return *problem
		}
		return h(s, w, r, q)
	}
}

// topicHandler answers a request with a topic. The topic need not be a valid name.
type topicHandler func(s *Server, w http.ResponseWriter, r *http.Request, q query, topic string) answer

// withTopic returns a handler that calls h with the query and the topic, which the query must have.
func withTopic(h topicHandler) handlerFunc {
	return withQuery(func(s *Server, w http.ResponseWriter, r *http.Request, q query) answer {
		topic, ok := q.get("topic")
		if !ok {
			return answerMissingTopic
		}
		return h(s, w, r, q, topic)
	})
}

// lenientQuery returns the query, or an empty one if it is malformed. It is for routes without required parameters,
// because nsqlookupd ignores their query and body.
func lenientQuery(r *http.Request) query {
	q, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		return query{}
	}
	return q
}
