package limits

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// GrantsPath is the RPC with which a follower asks the leader to check new names against the
	// limits and reserve them.
	GrantsPath = "/grants"
	// maxGrantNames bounds the number of names in one request, and maxGrantBytes bounds the size of
	// the request.
	maxGrantNames = 256
	maxGrantBytes = 64 << 10
	// grantTimeout bounds one RPC to GrantsPath. The sum of this timeout and the local package's
	// changeWait stays below nsqadmin's 5 s timeout.
	grantTimeout = 1500 * time.Millisecond
	// registerGrantTimeout is how long a REGISTER waits for the leader's response. The wait counts
	// toward the commit timeout.
	registerGrantTimeout = 200 * time.Millisecond
)

// grantRequest carries the follower's own limits, because each replica applies its own flags to its
// own clients. The response is a JSON array with a limitFlag for each name.
type grantRequest struct {
	Topics           int            `json:"max_topics"`
	ChannelsPerTopic int            `json:"max_channels_per_topic"`
	Names            []registryName `json:"names"`
}

// ServeGrants is the leader's side of GrantsPath.
func (l *Limiter) ServeGrants(w http.ResponseWriter, req *http.Request) {
	var request grantRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, req.Body, maxGrantBytes)).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	limits := Max{Topics: request.Topics, ChannelsPerTopic: request.ChannelsPerTopic}
	exceeded := make([]limitFlag, len(request.Names))
	for i, name := range request.Names {
		exceeded[i] = l.ledger.grant(l.position, limits, name)
	}
	_ = json.NewEncoder(w).Encode(exceeded)
}

// grantClient is the follower's side of GrantsPath. It makes one call at a time, and batches the
// names that arrive meanwhile for the next call. It is safe for concurrent use.
type grantClient struct {
	max        Max
	leadership *servers.Leadership
	client     *rpc.Client
	background *await.Group
	log        *slog.Logger

	mu      sync.Mutex
	queue   []*pendingGrant
	calling bool
}

type pendingGrant struct {
	name     registryName
	exceeded chan limitFlag
	// abandoned is closed when the caller has stopped waiting.
	abandoned <-chan struct{}
}

// isElsewhere reports whether another replica leads. g may be nil.
func (g *grantClient) isElsewhere() bool {
	if g == nil {
		return false
	}
	term := g.leadership.Term()
	return term.HasLeader() && !term.Own
}

// ask asks the leader to reserve a name, and returns the limit that the name would exceed. The
// result is withinLimits if the leader does not respond before ctx is done. An nsqd must be able to
// register during an election, so the local check has to suffice then.
func (g *grantClient) ask(ctx context.Context, name registryName) limitFlag {
	p := &pendingGrant{
		name:      name,
		exceeded:  make(chan limitFlag, 1),
		abandoned: ctx.Done(),
	}
	g.mu.Lock()
	g.queue = append(g.queue, p)
	idle := !g.calling
	g.calling = true
	g.mu.Unlock()
	if idle {
		g.background.Go(func() {
			for batch := g.next(); len(batch) > 0; batch = g.next() {
				g.call(batch)
			}
		})
	}
	select {
	case exceeded := <-p.exceeded:
		return exceeded
	case <-ctx.Done():
		return withinLimits
	}
}

// next dequeues the names for one RPC. If the queue is empty, the method clears g.calling, so that
// a later call of the ask method starts a new goroutine.
func (g *grantClient) next() []*pendingGrant {
	g.mu.Lock()
	defer g.mu.Unlock()
	var batch []*pendingGrant
	for ; len(g.queue) > 0 && len(batch) < maxGrantNames; g.queue = g.queue[1:] {
		select {
		case <-g.queue[0].abandoned:
		default:
			batch = append(batch, g.queue[0])
		}
	}
	g.calling = len(batch) > 0
	return batch
}

// call makes one RPC and delivers a result to every name in the batch.
func (g *grantClient) call(batch []*pendingGrant) {
	request := grantRequest{Topics: g.max.Topics, ChannelsPerTopic: g.max.ChannelsPerTopic}
	for _, p := range batch {
		request.Names = append(request.Names, p.name)
	}
	// Marshaling strings and numbers cannot fail.
	body, _ := json.Marshal(request)

	term := g.leadership.Term()
	ctx, cancel := term.Context(context.Background())
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, grantTimeout)
	defer cancel()
	var exceeded []limitFlag
	response, err := g.client.Post(ctx, term.Leader, GrantsPath, body)
	if err == nil {
		err = json.Unmarshal(response, &exceeded)
	}
	if err != nil || len(exceeded) != len(batch) {
		g.log.Debug("the leader did not check the limits; relying on the local check", "error", err)
		exceeded = make([]limitFlag, len(batch))
	}
	for i, p := range batch {
		p.exceeded <- exceeded[i]
	}
}
