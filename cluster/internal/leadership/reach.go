package leadership

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// ReachPath is the path of ServeReach.
	ReachPath = "/reach"
	// reachTimeout limits the requests that ServeReach makes. It is shorter than rpc.CallTimeout, so
	// that ServeReach responds before its caller times out.
	reachTimeout = 300 * time.Millisecond
)

// AskReach concurrently asks the replicas with the given IDs which of the voters they can reach.
// The result holds the responses that arrived, by replica ID. If probeSize is positive, a voter counts
// as reached only if a probe of that many bytes gets through to it.
func (c *Coordinator) AskReach(ctx context.Context, ids, voters []string, probeSize int) map[string]report {
	query := url.Values{"ids": {strings.Join(voters, ",")}}
	if probeSize > 0 {
		query.Set("probe", strconv.Itoa(probeSize))
	}
	return rpc.GetEach[report](ctx, c.Client, ids, ReachPath+"?"+query.Encode())
}

// ServeReach responds to AskReach. It blocks for reachTimeout at most.
func (c *Coordinator) ServeReach(w http.ResponseWriter, req *http.Request) {
	query := req.URL.Query()
	probe, err := strconv.Atoi(cmp.Or(query.Get("probe"), "0"))
	if err != nil || probe < 0 || probe > rpc.MaxProbe {
		http.Error(w, "invalid probe size", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), c.Peers.ScaleTimeout(reachTimeout))
	defer cancel()
	servers := c.Servers.All()
	var ids []string
	for id := range strings.SplitSeq(query.Get("ids"), ",") {
		if s, in := servers[id]; in && s.Suffrage == raft.Voter && id != c.ID && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	reached := await.Gather(ids, func(id string) (struct{}, error) {
		if probe > 0 {
			return struct{}{}, c.Client.Probe(ctx, id, probe)
		}
		_, err := c.Client.Stats(ctx, id)
		return struct{}{}, err
	})
	serveReport(w, c.ownReport(slices.Collect(maps.Keys(reached))...))
}
