package httpapi

import (
	"math"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// debugRow is one registration of one session. The fields are in alphabetical order, because
// nsqlookupd encodes each row from a map, whose keys encoding/json sorts (nsqio/nsq,
// nsqlookupd/http.go).
type debugRow struct {
	BroadcastAddress string `json:"broadcast_address"`
	Hostname         string `json:"hostname"`
	HTTPPort         int    `json:"http_port"`
	ID               string `json:"id"`
	LastUpdate       int64  `json:"last_update"`
	TCPPort          int    `json:"tcp_port"`
	Tombstoned       bool   `json:"tombstoned"`
	TombstonedAt     int64  `json:"tombstoned_at"`
	TopologyRegion   string `json:"topology_region,omitempty"`
	TopologyZone     string `json:"topology_zone,omitempty"`
	Version          string `json:"version"`
}

func (s *Server) debug(w http.ResponseWriter, r *http.Request) response {
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return s.requestError(r, err)
	}
	rows := make(map[string][]debugRow)
	state.Held(func(h fsm.Held) bool {
		key := h.Category + ":" + h.Topic + ":" + h.Channel
		rows[key] = append(rows[key], newDebugRow(h, s.cfg.Replica))
		return r.Context().Err() == nil
	})
	return s.encode(w, rows)
}

// newDebugRow returns the row for a registration. Times are in Unix nanoseconds, as in nsqlookupd.
//
//nolint:forbidigo // The times are only displayed.
func newDebugRow(h fsm.Held, replica Replica) debugRow {
	var lastUpdate int64
	if at := replica.LastUpdate(h.Session); !at.IsZero() {
		lastUpdate = at.UnixNano()
	}
	// Without a tombstone, nsqlookupd shows the zero time's UnixNano, which is
	// -6795364578871345152.
	var tombstonedAt time.Time
	if h.Tombstone != 0 {
		tombstonedAt, _ = replica.Tombstone(h.Tombstone)
	}
	return debugRow{
		BroadcastAddress: h.Info.BroadcastAddress,
		Hostname:         h.Info.Hostname,
		HTTPPort:         h.Info.HTTPPort,
		ID:               h.Info.RemoteAddress,
		LastUpdate:       lastUpdate,
		TCPPort:          h.Info.TCPPort,
		Tombstoned:       h.Tombstone != 0,
		TombstonedAt:     tombstonedAt.UnixNano(),
		TopologyRegion:   h.Info.TopologyRegion,
		TopologyZone:     h.Info.TopologyZone,
		Version:          h.Info.Version,
	}
}

// nsqds lists the nsqds and their sessions. The list is limited to nsqds that hold a topic that the
// client may read.
func (s *Server) nsqds(w http.ResponseWriter, r *http.Request) response {
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return s.requestError(r, err)
	}
	visible := visibleTopics(r)
	rows, _ := state.FindProducers(fsm.Search{Limit: math.MaxInt, Visible: visible})
	all := api.Nsqds{Nsqds: make([]api.Nsqd, 0, len(rows)), Drained: []api.Drained{}}
	having := state.ProducersOf(visible)
	for _, d := range state.Drained() {
		if visible == nil || having[d.Producer] {
			all.Drained = append(all.Drained, api.Drained{
				Node:     d.Node,
				Producer: d.Producer.String(),
				Reason:   d.Reason,
			})
		}
	}
	for _, p := range rows {
		n := api.Nsqd{BroadcastAddress: p.BroadcastAddress, TCPPort: p.TCPPort, HTTPPort: p.HTTPPort}
		for _, is := range p.Sessions {
			n.Sessions = append(n.Sessions, api.Session{
				Replica:       is.Replica,
				RemoteAddress: is.From,
				Hostname:      is.Hostname,
				Orphan:        is.Orphan,
			})
		}
		all.Nsqds = append(all.Nsqds, n)
	}
	return s.encode(w, all)
}
