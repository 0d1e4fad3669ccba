package duties

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Request asks the leader to change the cluster. Any replica accepts one from its clients and passes it to the leader.
type Request struct {
	Verb string `json:"verb"` // one of the verbs below
	ID   string `json:"id"`   // of the replica to remove, or to transfer leadership to
	// of the same replica, if its id is not known; the leader chooses one if both are ""
	Name    string `json:"name"`
	From    string `json:"from"`    // for a transfer: the id of the leader that is to be replaced
	Leaving bool   `json:"leaving"` // for a removal: the replica has asked for it itself
	Force   bool   `json:"force"`   // for a replica that leaves: remove dead voters first if too few would remain
	Action  string `json:"action"`  // on the keys, see Leader.Keyring
	Key     string `json:"key"`     // its fingerprint
}

const (
	verbRemove = "remove"
	// verbResign asks for the removal of a surplus voter that is shutting down.
	verbResign = "resign"
	// verbTransfer asks for a transfer of leadership.
	verbTransfer = "transfer"
	// verbKeyring changes or describes the keys of the cluster.
	verbKeyring = "keyring"

	// RequestsPath is the path of ServeRequest.
	RequestsPath   = "/orders"
	requestTimeout = 5 * time.Second // with all retries, so that an election may happen meanwhile
	requestRetry   = 50 * time.Millisecond
	maxRequest     = 4 << 10 // bytes
)

// reply is the leader's answer to a Request.
type reply struct {
	Kind   string `json:"kind"` // "" if the request is done, or one of the kinds below
	Reason string `json:"reason"`
	ID     string `json:"id"` // of the replica that was removed, or that is the new leader; or the api.Keyring as JSON
}

const (
	kindRefused   = "refused"
	kindNoReplica = "no such replica"
	kindFailed    = "failed" // it may be done or not, and has to be repeated
)

// errNotDone means that a request has failed, and may be done nevertheless.
var errNotDone = errors.New("the leader could not carry out the request")

// replyOf turns the result of Handle into a reply.
func replyOf(id string, err error) reply {
	refusal, refused := api.AsPermanent(err)
	switch {
	case err == nil:
		return reply{ID: id}
	case refused && errors.Is(err, api.ErrNoSuchReplica):
		return reply{Kind: kindNoReplica, Reason: refusal.Reason}
	case refused:
		return reply{Kind: kindRefused, Reason: refusal.Reason}
	}
	return reply{Kind: kindFailed, Reason: err.Error()}
}

// result returns what replyOf was called with. All errors but refusals become errNotDone.
func (r reply) result() (id string, err error) {
	switch r.Kind {
	case "":
		return r.ID, nil
	case kindRefused:
		return "", api.Errorf(api.ErrRefused, "%s", r.Reason)
	case kindNoReplica:
		return "", api.Errorf(api.ErrNoSuchReplica, "%s", r.Reason)
	}
	return "", fmt.Errorf("%w: %s", errNotDone, r.Reason)
}

// forwardToLeader has the leader carry out a request, and returns the id of the replica that was removed, or that is
// the new leader. It repeats the request until the leader has answered, for requestTimeout at most. A request that is
// repeated has no effect the second time.
func (l *Leader) forwardToLeader(ctx context.Context, r Request) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for {
		id, err := l.tryForward(ctx, r)
		if _, refused := api.AsPermanent(err); err == nil || refused {
			return id, err
		}
		l.log.Debug("the leader has not carried out a request yet", "verb", r.Verb, "error", err)
		if !await.Sleep(ctx, requestRetry) {
			if !l.leadership.Term().HasLeader() {
				return "", api.ErrNoLeader
			}
			return "", fmt.Errorf("%w: %w", api.ErrNotCommitted, err)
		}
	}
}

func (l *Leader) tryForward(ctx context.Context, r Request) (id string, err error) {
	switch term := l.leadership.Term(); {
	case !term.HasLeader():
		return "", api.ErrNoLeader
	case term.Own:
		return l.handle(ctx, r)
	default:
		return sendRequest(ctx, l.client, term.Leader, r)
	}
}

// handle carries out a request on the leader, and returns the id that forwardToLeader returns. On a follower it returns
// raft.ErrNotLeader. It may block for seconds.
func (l *Leader) handle(ctx context.Context, r Request) (id string, err error) {
	if !l.leadership.Term().Own {
		return "", raft.ErrNotLeader
	}
	if r.ID == "" && r.Name != "" {
		if r.ID, err = l.directory.IDOf(r.Name); err != nil {
			return "", err
		}
	}
	switch r.Verb {
	case verbRemove:
		return r.ID, l.RemoveReplica(ctx, r)
	case verbResign:
		return r.ID, l.resign(ctx, r.ID)
	case verbTransfer:
		if r.isTransferred(l.data.ID) {
			return l.data.ID, nil
		}
		return l.transfer(ctx, r.ID)
	case verbKeyring:
		has, err := l.keys.Change(r.Action, r.Key)
		if err != nil {
			return "", err
		}
		raw, err := json.Marshal(has)
		return string(raw), err
	}
	return "", api.Errorf(api.ErrRefused, "the leader, %s, does not know the request %q: is it of an older version?",
		l.data.Name, r.Verb)
}

// isTransferred reports whether a transfer away from a leader has happened already, because another replica is the
// leader now. Then the answer to the first request was lost.
func (r Request) isTransferred(leader string) bool {
	return r.ID == "" && r.From != "" && r.From != leader
}

// sendRequest sends a request to the replica with the given id, and returns the result.
func sendRequest(ctx context.Context, c *rpc.Client, id string, r Request) (result string, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return "", err
	}
	answer, err := c.Post(ctx, id, RequestsPath, body)
	if err != nil {
		return "", fmt.Errorf("ask the leader: %w", err)
	}
	var done reply
	if err := json.Unmarshal(answer, &done); err != nil {
		return "", fmt.Errorf("read the leader's answer: %w", err)
	}
	return done.result()
}

// ServeRequest handles a Request that another replica has sent.
func (l *Leader) ServeRequest(w http.ResponseWriter, req *http.Request) {
	var r Request
	if err := json.NewDecoder(io.LimitReader(req.Body, maxRequest)).Decode(&r); err != nil {
		http.Error(w, "not a request to the leader", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), requestTimeout)
	defer cancel()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(replyOf(l.handle(ctx, r)))
}

// TransferAway transfers leadership to another replica, if this one is the leader. It may block for seconds.
func (l *Leader) TransferAway(ctx context.Context) error {
	_, err := l.forwardToLeader(ctx, Request{Verb: verbTransfer, From: l.data.ID})
	return err
}

// RemoveSelf has the leader remove this replica from the cluster, because it leaves. With force, dead voters are
// removed first if too few would remain otherwise. RemoveSelf may block for seconds.
func (l *Leader) RemoveSelf(ctx context.Context, force bool) error {
	_, err := l.forwardToLeader(ctx, Request{Verb: verbRemove, ID: l.data.ID, Leaving: true, Force: force})
	return err
}

// Keyring has the leader change the keys of the cluster, see keys.Distributor.Change. It may block for seconds.
func (l *Leader) Keyring(ctx context.Context, action, fingerprint string) (api.Keyring, error) {
	var k api.Keyring
	answer, err := l.forwardToLeader(ctx, Request{Verb: verbKeyring, Action: action, Key: fingerprint})
	if err == nil {
		err = json.Unmarshal([]byte(answer), &k)
	}
	return k, err
}
