package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

const (
	// maxPairs is the maximum number of parameters that url.ParseQuery accepts.
	maxPairs = 10_000
	// maxPlainPairs is the largest number of parameters for which the get method scans the raw
	// query instead of parsing it.
	maxPlainPairs = 64
)

var responseTooManyPairs = errorWithReason(http.StatusBadRequest, "INVALID_REQUEST",
	fmt.Sprintf("the query exceeds the limit of %d parameters", maxPairs))

// query is a parsed query string. Nearly all queries contain no escapes; such a query is kept as a
// string, which the get method searches without allocating.
type query struct {
	raw string
	// parsedValues is set instead of the raw field if the query had to be parsed.
	parsedValues url.Values
}

// parseQuery returns an error if and only if url.ParseQuery does.
func parseQuery(raw string) (query, error) {
	// Without '%' and '+' there is nothing to unescape; ';' is always an error.
	if !strings.ContainsAny(raw, "%+;") && strings.Count(raw, "&") < maxPlainPairs {
		return query{raw: raw}, nil
	}
	values, err := url.ParseQuery(raw)
	return query{parsedValues: values}, err
}

// isSingle reports whether the query is known to have at most one parameter, as most lookups do.
func (q query) isSingle() bool { return q.parsedValues == nil && strings.IndexByte(q.raw, '&') < 0 }

// get returns the first value of a non-empty key, and whether the key is present.
func (q query) get(key string) (string, bool) {
	if q.parsedValues != nil {
		if v := q.parsedValues[key]; len(v) > 0 {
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

// index parses the optional index parameter. ok is false if the value is invalid.
func (q query) index() (index uint64, ok bool) {
	text, given := q.get("index")
	index, err := strconv.ParseUint(text, 10, 64)
	return index, !given || err == nil
}

// params parses the query and discards the body, as nsqlookupd does for routes with parameters
// (nsqio/nsq, internal/http_api/req_params.go). If problem is not nil, it is the response to send.
func params(r *http.Request) (q query, problem *response) {
	q, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		if strings.Count(r.URL.RawQuery, "&") >= maxPairs {
			return query{}, &responseTooManyPairs
		}
		return query{}, &responseInvalidRequest
	}
	if r.Body == nil || r.Body == http.NoBody {
		return q, nil
	}
	// Reading the body to its end also makes net/http clear the read deadline that Server.guard has
	// set.
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		return query{}, bodyResponse(err)
	}
	return q, nil
}

// withQuery returns a handler that parses the query with the params function and, on success,
// passes it to h.
func withQuery(h func(*Server, http.ResponseWriter, *http.Request, query) response) handlerFunc {
	return func(s *Server, w http.ResponseWriter, r *http.Request) response {
		q, problem := params(r)
		if problem != nil {
			return *problem
		}
		return h(s, w, r, q)
	}
}

// topicHandler handles a request that has a topic parameter, which need not be a valid name.
type topicHandler func(s *Server, w http.ResponseWriter, r *http.Request, q query, topic string) response

// withTopic returns a handler that requires the topic parameter and passes it to h.
func withTopic(h topicHandler) handlerFunc {
	return withQuery(func(s *Server, w http.ResponseWriter, r *http.Request, q query) response {
		topic, ok := q.get("topic")
		if !ok {
			return responseMissingTopic
		}
		return h(s, w, r, q, topic)
	})
}

// unsupported rejects a parameter that asks for less than the route would do.
func unsupported(reason string) response {
	return errorWithReason(http.StatusBadRequest, "INVALID_REQUEST", "nothing was changed, because "+reason)
}

// noDryRun returns a handler that rejects a dry run, which h would carry out for real. nsqlookupd's own
// routes do not use it, because they ignore every unknown parameter.
func noDryRun(h handlerFunc) handlerFunc {
	return func(s *Server, w http.ResponseWriter, r *http.Request) response {
		if asksFor(r, "dry_run") || asksFor(r, "dry-run") {
			return unsupported("this route has no dry_run; only a restore can be tried, with " + previewPath)
		}
		return h(s, w, r)
	}
}

// asksFor reports whether a request gives a boolean parameter any value but false.
func asksFor(r *http.Request, name string) bool {
	for _, text := range r.URL.Query()[name] {
		if value, ok := parseFlag(text, true); value || !ok {
			return true
		}
	}
	return false
}

// lenientQuery parses the query, and treats a malformed one as empty. It is for the routes on which
// nsqlookupd ignores the query.
func lenientQuery(r *http.Request) query {
	q, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		return query{}
	}
	return q
}
