package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/julienschmidt/httprouter"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// form says which headers an answer has (nsqio/nsq, internal/http_api/api_response.go).
type form uint8

const (
	formPlain form = iota // none; net/http finds the content type
	formEmpty             // X-NSQ-Content-Type: a change that was made
	formJSON              // X-NSQ-Content-Type and Content-Type
	formSent              // the handler has written the answer itself
	formNone              // there is no answer yet
)

// answer is what a handler returns. The body is not modified and may be shared.
type answer struct {
	code  int
	form  form
	body  []byte
	fresh freshHeader // for reads
	// text is the plain-text form of a JSON error; see forClient.
	text string
}

// Header values, shared by all answers so that none allocates its own.
var (
	jsonContentType = []string{"application/json; charset=utf-8"}
	nsqContentType  = []string{"nsq; version=1.0"}
)

// Constant answers. The codes and messages are nsqlookupd's, except for the last group.
var (
	answerOK   = answer{code: http.StatusOK, form: formPlain, body: []byte("OK")}
	answerDone = answer{code: http.StatusOK, form: formEmpty}

	answerInvalidRequest   = message(http.StatusBadRequest, "INVALID_REQUEST")
	answerMissingTopic     = message(http.StatusBadRequest, "MISSING_ARG_TOPIC")
	answerInvalidTopic     = message(http.StatusBadRequest, "INVALID_ARG_TOPIC")
	answerMissingChannel   = message(http.StatusBadRequest, "MISSING_ARG_CHANNEL")
	answerInvalidChannel   = message(http.StatusBadRequest, "INVALID_ARG_CHANNEL")
	answerMissingNode      = message(http.StatusBadRequest, "MISSING_ARG_NODE")
	answerNotFound         = message(http.StatusNotFound, "NOT_FOUND")
	answerTopicNotFound    = message(http.StatusNotFound, "TOPIC_NOT_FOUND")
	answerNodeNotFound     = message(http.StatusNotFound, "NODE_NOT_FOUND")
	answerChannelNotFound  = message(http.StatusNotFound, "CHANNEL_NOT_FOUND")
	answerMethodNotAllowed = message(http.StatusMethodNotAllowed, "METHOD_NOT_ALLOWED")
	answerInternalError    = message(http.StatusInternalServerError, "INTERNAL_ERROR")

	answerInvalidIndex = message(http.StatusBadRequest, "INVALID_ARG_INDEX")
	answerIndexTooOld  = message(http.StatusGone, "INDEX_TOO_OLD")
	answerCanceled     = message(http.StatusServiceUnavailable, "REQUEST_CANCELED")
)

func message(code int, text string) answer {
	body := encodeKnown(struct {
		Message string `json:"message"`
	}{text})
	return answer{code: code, form: formJSON, body: body, text: text}
}

// refusal returns an answer with a reason for operators beside its message.
func refusal(code int, text, reason string) answer {
	return answer{
		code: code,
		form: formJSON,
		body: encodeKnown(struct {
			Message string `json:"message"`
			Reason  string `json:"reason"`
		}{text, reason}),
		text: strings.TrimSuffix(text+": "+reason, ": "),
	}
}

// encodeKnown returns v as JSON. It is for strings, numbers and structs of them, because those always encode.
func encodeKnown(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}

// encode returns the answer with v as JSON. It renews the write timeout, because v may be large.
func (s *Server) encode(w http.ResponseWriter, v any) answer {
	b, err := json.Marshal(v)
	s.renewWrite(w)
	if err != nil {
		s.log.Error("HTTP: cannot encode an answer", "error", err)
		return answerInternalError
	}
	return answer{code: http.StatusOK, form: formJSON, body: b}
}

// requestError returns the answer to a request for which the replica returned an error. It logs the
// error unless clients cause it.
func (s *Server) requestError(r *http.Request, err error) answer {
	var known *api.Error
	if r.Context().Err() != nil && !errors.As(err, &known) {
		return answerCanceled // whatever the error is, no client is left to read it
	}
	return s.errorAnswer(err, "method", r.Method, "path", r.URL.Path)
}

// errorAnswer returns the answer to an error of the replica. It logs an error that it does not
// know, with the attributes.
func (s *Server) errorAnswer(err error, attributes ...any) answer {
	var known *api.Error
	switch {
	case errors.Is(err, fsm.ErrChannelNotFound):
		return answerChannelNotFound
	case errors.Is(err, fsm.ErrNodeUnknown):
		return answerNodeNotFound
	case errors.Is(err, fsm.ErrIndexTooOld):
		return answerIndexTooOld
	case errors.Is(err, api.ErrLimit):
		return refusal(api.ErrLimit.Code, api.ErrLimit.Message, err.Error())
	case errors.As(err, &known):
		return message(known.Code, known.Message)
	case errors.Is(err, context.Canceled): // the client has left, or this server or its replica stops
		return answerCanceled
	}
	s.log.Error("HTTP: request failed", append(attributes, "error", err)...)
	return answerInternalError
}

func (a answer) write(w http.ResponseWriter) {
	if a.form == formSent {
		return
	}
	h := w.Header()
	a.fresh.write(h)
	switch a.form {
	case formJSON:
		h["Content-Type"] = jsonContentType
		h["X-Nsq-Content-Type"] = nsqContentType
	case formEmpty:
		h["X-Nsq-Content-Type"] = nsqContentType
	}
	w.WriteHeader(a.code)
	// An error means that the client has left; net/http knows and closes the connection.
	_, _ = w.Write(a.body)
}

// listings are the routes of nsqlookupd that answer with a list.
var listings = map[string]bool{"/lookup": true, "/nodes": true, "/topics": true, channelsPath: true}

// ownParameters are the parameters of listings that nsqlookupd does not have.
var ownParameters = []string{"consistency", "max_stale", "index", "cluster", "wait", "channels",
	"zone", "region", "nearest", "access_token"}

// forClient returns the answer in the form that suits the client of a listing. Some clients look at
// the body alone, and take any JSON object without a list for an empty one. Then they leave all
// nsqds, or fail. So an error that nsqlookupd does not give is text, unless the client shows that
// it understands a replica's errors. That includes 500, which nsqlookupd gives only after a panic.
//
// The text begins with the message, which is a word in capitals. It must not be empty, and not
// begin as a JSON value does, because JavaNSQClient reads no further than that.
func (a answer) forClient(r *http.Request) answer {
	switch a.code {
	case http.StatusOK, http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed: // nsqlookupd's
		return a
	}
	if a.form != formJSON || !listings[r.URL.Path] || understandsErrors(r) {
		return a
	}
	a.form = formPlain
	a.body = []byte(a.text)
	return a
}

// understandsErrors reports whether a client of a listing looks at the status before the body. All
// that ask for NSQ's own media type do: go-nsq, nsqd, nsqadmin, pynsq, lookupctl and package
// discovery.
func understandsErrors(r *http.Request) bool {
	accept := strings.Join(r.Header["Accept"], ",")
	if strings.Contains(accept, "application/vnd.nsq") || strings.Contains(accept, "application/json") {
		return true
	}
	q := lenientQuery(r)
	return slices.ContainsFunc(ownParameters, func(name string) bool {
		_, given := q.get(name)
		return given
	})
}

// counted returns h, which then also counts its answers and measures their duration. That leaves
// out requests that may wait for a change. A long poll counts when it is answered.
func (s *Server) counted(route *metrics.Route, h handlerFunc) handlerFunc {
	return func(s *Server, w http.ResponseWriter, r *http.Request) answer {
		began := route.Clock()
		a := h(s, w, r)
		if a.code != 0 {
			route.Answered(a.code)
		}
		if r.URL.Path != watchPath && !strings.Contains(r.URL.RawQuery, "index=") {
			route.Took(began)
		}
		return a
	}
}

// handle returns a handler that logs and writes the answer of h. It logs first, as nsqlookupd does, so that a client
// that has the answer finds the log line.
func (s *Server) handle(h handlerFunc) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) {
		if !s.log.Enabled(r.Context(), slog.LevelInfo) {
			h(s, w, r).forClient(r).write(w)
			return
		}
		start := time.Now()
		a := h(s, w, r)
		elapsed := time.Since(start)
		s.log.Info(fmt.Sprintf("%d %s %s (%s) %s",
			a.code, r.Method, loggedURI(r), r.RemoteAddr, elapsed))
		a.forClient(r).write(w)
	}
}
