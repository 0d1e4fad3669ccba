package httpapi

import (
	"cmp"
	"iter"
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
	return streamList(s, w, found, "nsqds", s.lackingNsqds(r.RemoteAddr, state.VisibleGaps(topic, visible)))
}

// lackingNsqds yields the rows of MissingChannels.Nsqds for the client with the given remote address.
// A row names each channel at most once, so it is smaller than the registry.
func (s *Server) lackingNsqds(remote string, gaps iter.Seq[fsm.Gap]) iter.Seq[api.LackingNsqd] {
	return func(yield func(api.LackingNsqd) bool) {
		var row api.LackingNsqd
		var nsqd fsm.ProducerKey
		for gap := range gaps {
			if row.Topics == nil || gap.Nsqd.Producer() != nsqd {
				if row.Topics != nil && !yield(row) {
					return
				}
				nsqd = gap.Nsqd.Producer()
				n := s.Networks.Translate(remote, gap.Nsqd)
				row = api.LackingNsqd{BroadcastAddress: n.BroadcastAddress, TCPPort: n.TCPPort, HTTPPort: n.HTTPPort}
			}
			row.Topics = append(row.Topics,
				api.LackingTopic{Topic: gap.Topic, Missing: gap.Missing, HasChannel: gap.HasChannel})
		}
		if row.Topics != nil {
			yield(row)
		}
	}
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
