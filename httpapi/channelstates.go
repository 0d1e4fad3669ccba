package httpapi

import (
	"cmp"
	"net/http"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/views"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// channelStates lists the channels with their declarations. Those change no index, so the response has no ETag, and
// cannot be waited for.
func (s *Server) channelStates(w http.ResponseWriter, r *http.Request, q query) response {
	topic, _ := q.get("topic")
	if topic = cmp.Or(topic, fsm.AllTopics); !mayExist(topic) {
		return responseInvalidTopic
	}
	level := s.optionsOf(resource{}).level
	if text, given := q.get("consistency"); given {
		var err error
		if level, err = consistency.Parse(text); err != nil {
			return responseInvalidConsistency
		}
	}
	state, err := s.cfg.Replica.ReadFresh(r.Context(), level, "")
	if err != nil {
		return s.requestError(r, err)
	}
	visible := visibleTopics(r)
	rows := func(yield func(api.ChannelState) bool) {
		for c := range state.ChannelStates(topic) {
			if (visible == nil || visible(c.Topic)) && !yield(views.StateOf(c)) {
				return
			}
		}
	}
	return streamList(s, api.ChannelStates{Channels: []api.ChannelState{}}, "channels", rows)
}
