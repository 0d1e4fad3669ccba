package httpapi

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/auth"
)

func (s *Server) createTopic(w http.ResponseWriter, r *http.Request, _ query, topic string) answer {
	if !fsm.ValidName(topic) {
		return answerInvalidTopic
	}
	return s.change(w, r, fsm.CreateTopic(topic))
}

func (s *Server) deleteTopic(w http.ResponseWriter, r *http.Request, _ query, topic string) answer {
	if !mayExist(topic) {
		return answerDone
	}
	return s.change(w, r, fsm.DeleteTopic(topic))
}

func (s *Server) tombstone(w http.ResponseWriter, r *http.Request, q query, topic string) answer {
	node, ok := q.get("node")
	if !ok {
		return answerMissingNode
	}
	if !mayExist(topic) || len(node) > maxNodeLength {
		return answerDone
	}
	announced, err := s.announced(r, plainNode(node))
	if err != nil {
		return s.requestError(r, err)
	}
	return s.change(w, r, fsm.Tombstone(topic, announced))
}

// announced returns a node as its nsqd has announced it, because nsqadmin sends the address that a
// listing has shown it.
func (s *Server) announced(r *http.Request, node string) (announced string, err error) {
	announced = s.Networks.Announced(r.RemoteAddr, node, func(yield func(fsm.ProducerInfo) bool) {
		var state *fsm.State
		if state, err = s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, ""); err == nil {
			state.Held(func(h fsm.Held) bool { return h.Category == "client" && yield(h.Info) })
		}
	})
	return announced, err
}

var (
	answerInvalidReason = refusal(http.StatusBadRequest, "INVALID_ARG_REASON",
		fmt.Sprintf("the reason must be UTF-8 within the limit of %d bytes", fsm.MaxReason))
	answerInvalidUndo = message(http.StatusBadRequest, "INVALID_ARG_UNDO")
)

// drain drains an nsqd, or ends that. It concerns all topics, also those to come, so the client
// must be allowed to change all.
func (s *Server) drain(w http.ResponseWriter, r *http.Request, q query) answer {
	node, ok := q.get("node")
	if !ok {
		return answerMissingNode
	}
	reason, _ := q.get("reason")
	undo, ok := parseFlag(q.get("undo"))
	switch {
	case !ok:
		return answerInvalidUndo
	case len(reason) > fsm.MaxReason || !utf8.ValidString(reason):
		return answerInvalidReason
	case len(node) > maxNodeLength:
		return answerNodeNotFound
	}
	if caller, authorized := r.Context().Value(callerKey{}).(auth.Caller); authorized {
		if err := caller.May(auth.Write, fsm.AllTopics); err != nil {
			return refusalAnswer(w, credentialsOf(r), err)
		}
	}
	c := fsm.Drain(plainNode(node), reason)
	if undo {
		c = fsm.Undrain(plainNode(node))
	}
	err := s.cfg.Replica.Change(r.Context(), c.AskedBy(requesterOf(r)))
	s.renewWrite(w)
	switch {
	case errors.Is(err, api.ErrRefused):
		return refusal(api.ErrRefused.Code, "DRAIN_REFUSED", err.Error())
	case err != nil:
		return s.requestError(r, err)
	}
	return answerDone
}

// plainNode returns [::1]:4151 as ::1:4151, because nsqadmin sends the first form, and the producer is known by the
// second. nsqlookupd does not do this, and hides nothing (nsqio/nsq, nsqlookupd/http.go).
func plainNode(node string) string {
	if host, port, err := net.SplitHostPort(node); err == nil && strings.Contains(host, ":") {
		return host + ":" + port
	}
	return node
}

// maxNodeLength is the highest length of a node, in bytes. A longer text names no producer, and must not fill the log.
const maxNodeLength = 4 << 10

// mayExist reports whether name can be that of a topic, or stands for all topics. nsqlookupd accepts any name in
// /topic/delete and /topic/tombstone; a change of a topic that cannot exist is not proposed.
func mayExist(topic string) bool { return topic == fsm.AllTopics || fsm.ValidName(topic) }

// withChannel returns a handler that makes a change of a channel. It checks the topic first, as
// nsqlookupd does (nsqio/nsq, internal/http_api/topic_channel_args.go).
func withChannel(change func(topic, channel string) fsm.Change) handlerFunc {
	return withTopic(func(s *Server, w http.ResponseWriter, r *http.Request, q query, topic string) answer {
		channel, ok := q.get("channel")
		switch {
		case !fsm.ValidName(topic):
			return answerInvalidTopic
		case !ok:
			return answerMissingChannel
		case !fsm.ValidName(channel):
			return answerInvalidChannel
		}
		return s.change(w, r, change(topic, channel))
	})
}

// requesterOf returns the client that has sent a request, for the history.
func requesterOf(r *http.Request) fsm.Requester {
	by := fsm.Requester{Address: r.RemoteAddr}
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		by.Address = host
	}
	if caller, authorized := r.Context().Value(callerKey{}).(auth.Caller); authorized {
		by.Caller = caller.Name()
	}
	return by
}

func (s *Server) change(w http.ResponseWriter, r *http.Request, c fsm.Change) answer {
	err := s.cfg.Replica.Change(r.Context(), c.AskedBy(requesterOf(r)))
	s.renewWrite(w)
	if err != nil {
		return s.requestError(r, err)
	}
	return answerDone
}
