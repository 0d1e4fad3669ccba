package duties

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// ReachPath is the path of ServeReach.
	ReachPath = "/reach"
	// reachTimeout limits the requests that ServeReach makes. It is shorter than rpc.CallTimeout, so
	// that ServeReach responds before its caller times out.
	reachTimeout = 300 * time.Millisecond
)

// reachAnswer is a replica's response to the leader's question of which voters the replica can
// reach. The response must fit in one small packet, because it may have to cross a link that drops
// large packets.
type reachAnswer struct {
	Reached   []string `json:"reached"`    // Reached holds replica IDs.
	LastIndex uint64   `json:"last_index"` // LastIndex is the end of the replica's log.
	// WriteMS is the replica's disk latency. See storage.DiskWatch.WriteTime.
	WriteMS int64 `json:"write_ms"`
	// TripsMS maps each ID in Reached to its round-trip time. Older releases do not send this
	// field.
	TripsMS map[string]int64 `json:"trips_ms"`

	// Release 0.3.0 does not send the remaining fields.
	LastTerm uint64 `json:"last_term,omitempty"`
	DiskFull bool   `json:"disk_full,omitempty"`
	// Probed is true if Reached lists only the voters that passed the requested probe.
	Probed bool `json:"probed,omitempty"`
}

// compareLog compares the logs of two voters as an election does.
func (a reachAnswer) compareLog(b reachAnswer) int {
	byIndex := cmp.Compare(a.LastIndex, b.LastIndex)
	if a.LastTerm == 0 || b.LastTerm == 0 {
		return byIndex
	}
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), byIndex)
}

// ownReach returns the reachAnswer for this replica, given the voters that this replica can reach.
func (l *Leader) ownReach(reached []string) reachAnswer {
	a := reachAnswer{
		Reached:   reached,
		LastIndex: l.raft.LastIndex(),
		WriteMS:   l.disk.WriteTime().Milliseconds(),
		TripsMS:   make(map[string]int64),
		LastTerm:  l.detector.Local.Stats().LastTerm,
		DiskFull:  l.disk.DiskFull() != nil,
	}
	for _, id := range reached {
		a.TripsMS[id] = l.peers.RoundTrip(id).Milliseconds()
	}
	return a
}

// askReach concurrently asks the replicas with the given IDs which of the voters they can reach.
// The result holds the responses that arrived, by replica ID. If the probe argument is positive, a
// voter counts as reached only if a probe of that many bytes gets through to it.
func askReach(ctx context.Context, client *rpc.Client, ids, voters []string, probe int) map[string]reachAnswer {
	query := url.Values{"ids": {strings.Join(voters, ",")}}
	if probe > 0 {
		query.Set("probe", strconv.Itoa(probe))
	}
	return rpc.GetEach[reachAnswer](ctx, client, ids, ReachPath+"?"+query.Encode())
}

// AskReach is askReach without probes.
func (l *Leader) AskReach(ctx context.Context, ids, voters []string) map[string]reachAnswer {
	return askReach(ctx, l.client, ids, voters, 0)
}

// ServeReach responds to askReach. It blocks for reachTimeout at most.
func (l *Leader) ServeReach(w http.ResponseWriter, req *http.Request) {
	query := req.URL.Query()
	probe, err := strconv.Atoi(cmp.Or(query.Get("probe"), "0"))
	if err != nil || probe < 0 || probe > rpc.MaxProbe {
		http.Error(w, "invalid probe size", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), l.peers.ScaleTimeout(reachTimeout))
	defer cancel()
	servers := l.servers.All()
	var ids []string
	for _, id := range strings.Split(query.Get("ids"), ",") {
		if s, in := servers[id]; in && s.Suffrage == raft.Voter && id != l.data.ID && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	reached := await.AnswersOf(ids, func(id string) (struct{}, error) {
		if probe > 0 {
			return struct{}{}, l.client.Probe(ctx, id, probe)
		}
		_, err := l.client.Stats(ctx, id)
		return struct{}{}, err
	})
	a := l.ownReach(slices.AppendSeq([]string{}, maps.Keys(reached)))
	a.Probed = probe > 0
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(a)
}
