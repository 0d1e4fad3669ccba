package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// missingChannels lists the channels that each nsqd lacks. The read is always linearizable, because
// clients change nsqds according to the result.
func (s *Server) missingChannels(w http.ResponseWriter, r *http.Request, q query) response {
	topic, _ := q.get("topic")
	if topic = cmp.Or(topic, fsm.AllTopics); topic != fsm.AllTopics && !fsm.ValidName(topic) {
		return responseInvalidTopic
	}
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Linearizable, "")
	if err != nil {
		return s.requestError(r, err)
	}
	visible := visibleTopics(r)
	found := api.MissingChannels{Nsqds: []api.LackingNsqd{}, JustLeft: justLeft(state, visible)}
	rows := make(map[fsm.ProducerKey]int)
	for gap := range state.Gaps(topic) {
		if visible != nil && !visible(gap.Topic) {
			continue
		}
		row, seen := rows[gap.Nsqd.Producer()]
		if !seen {
			row = len(found.Nsqds)
			rows[gap.Nsqd.Producer()] = row
			n := s.Networks.Translate(r.RemoteAddr, gap.Nsqd)
			found.Nsqds = append(found.Nsqds,
				api.LackingNsqd{BroadcastAddress: n.BroadcastAddress, TCPPort: n.TCPPort, HTTPPort: n.HTTPPort})
		}
		found.Nsqds[row].Topics = append(found.Nsqds[row].Topics,
			api.LackingTopic{Topic: gap.Topic, Missing: gap.Missing, HasChannel: gap.HasChannel})
	}
	return s.encode(w, found)
}

// justLeft returns the value of MissingChannels.JustLeft.
func justLeft(state *fsm.State, visible func(topic string) bool) []string {
	nsqds := []string{}
	for _, kind := range []history.Kind{history.NsqdDisconnected, history.NsqdExpired} {
		for _, r := range state.History(history.Filter{Kind: kind, Visible: visible}) {
			if time.Since(r.Time) < api.JustLeftFor && !state.HasSession(fsm.ProducerKey(r.Producer)) {
				nsqds = append(nsqds, r.Producer.String())
			}
		}
	}
	slices.Sort(nsqds)
	return slices.Compact(nsqds)
}
