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

func (s *Server) createTopic(w http.ResponseWriter, r *http.Request, _ query, topic string) response {
	if !fsm.ValidName(topic) {
		return responseInvalidTopic
	}
	return s.change(w, r, fsm.CreateTopic(topic))
}

func (s *Server) deleteTopic(w http.ResponseWriter, r *http.Request, _ query, topic string) response {
	if !mayExist(topic) {
		return responseDone
	}
	return s.change(w, r, fsm.DeleteTopic(topic))
}

func (s *Server) tombstone(w http.ResponseWriter, r *http.Request, q query, topic string) response {
	node, ok := q.get("node")
	if !ok {
		return responseMissingNode
	}
	if !mayExist(topic) || len(node) > maxNodeLength {
		return responseDone
	}
	announced, err := s.announced(r, plainNode(node))
	if err != nil {
		return s.requestError(r, err)
	}
	return s.change(w, r, fsm.Tombstone(topic, announced))
}

// The announced method translates a node's address back to the address that the nsqd announced.
// nsqadmin sends the address that it saw in a listing, and a networks file may have rewritten that
// address.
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
	responseInvalidReason = errorWithReason(http.StatusBadRequest, "INVALID_ARG_REASON",
		fmt.Sprintf("the reason must be UTF-8 within the limit of %d bytes", fsm.MaxReason))
	responseInvalidUndo = message(http.StatusBadRequest, "INVALID_ARG_UNDO")
)

// drain drains or undrains an nsqd. That affects all current and future topics, so the client needs
// write permission for all of them.
func (s *Server) drain(w http.ResponseWriter, r *http.Request, q query) response {
	node, ok := q.get("node")
	if !ok {
		return responseMissingNode
	}
	reason, _ := q.get("reason")
	undo, ok := parseFlag(q.get("undo"))
	switch {
	case !ok:
		return responseInvalidUndo
	case len(reason) > fsm.MaxReason || !utf8.ValidString(reason):
		return responseInvalidReason
	case len(node) > maxNodeLength:
		return responseNodeNotFound
	}
	if caller, authorized := r.Context().Value(callerKey{}).(auth.Caller); authorized {
		if err := caller.May(auth.Write, fsm.AllTopics); err != nil {
			return authError(w, credentialsOf(r), err)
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
		return errorWithReason(api.ErrRefused.Code, "DRAIN_REFUSED", err.Error())
	case err != nil:
		return s.requestError(r, err)
	}
	return responseDone
}

// plainNode converts [::1]:4151, which nsqadmin sends, to ::1:4151, which is how the registry names
// the producer. nsqlookupd does not convert the address, so its tombstones miss IPv6 nodes
// (nsqio/nsq, nsqlookupd/http.go).
func plainNode(node string) string {
	if host, port, err := net.SplitHostPort(node); err == nil && strings.Contains(host, ":") {
		return host + ":" + port
	}
	return node
}

// maxNodeLength bounds the node parameter, in bytes. A longer value cannot name a producer, and
// must not bloat the Raft log.
const maxNodeLength = 4 << 10

// mayExist reports whether topic is a valid name or the wildcard. Like nsqlookupd, /topic/delete
// and /topic/tombstone accept any name, but nothing is proposed for a topic that cannot exist.
func mayExist(topic string) bool { return topic == fsm.AllTopics || fsm.ValidName(topic) }

// withChannel returns a handler that applies a change to a channel. The handler validates the topic
// first, as nsqlookupd does (nsqio/nsq, internal/http_api/topic_channel_args.go).
func withChannel(change func(topic, channel string) fsm.Change) handlerFunc {
	return withTopic(func(s *Server, w http.ResponseWriter, r *http.Request, q query, topic string) response {
		channel, ok := q.get("channel")
		switch {
		case !fsm.ValidName(topic):
			return responseInvalidTopic
		case !ok:
			return responseMissingChannel
		case !fsm.ValidName(channel):
			return responseInvalidChannel
		}
		return s.change(w, r, change(topic, channel))
	})
}

// requesterOf identifies the client of a request for the history.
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

func (s *Server) change(w http.ResponseWriter, r *http.Request, c fsm.Change) response {
	err := s.cfg.Replica.Change(r.Context(), c.AskedBy(requesterOf(r)))
	s.renewWrite(w)
	if err != nil {
		return s.requestError(r, err)
	}
	return responseDone
}
