package roster

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// Admission explains why a replica has not been added to the cluster. The Admission is zero for a
// replica that is a server already or does not want to join.
type Admission struct {
	// rejection is the reason for a rejection that waiting will not fix.
	rejection string
	// Delayed is the reason why the leader has not added the replica yet.
	Delayed string
}

// admissions maps the ID of each waiting replica to its Admission. The map is immutable once
// published.
type admissions map[string]Admission

// reconcileAll calls ReconcileMember for every gossip member, and publishes the results for
// ServeAdmission. logLimiter rate-limits the log messages about each member.
func (l *Leader) reconcileAll(ctx context.Context, logLimiter *logging.Repeats) {
	waiting := make(admissions)
	l.settleNewcomers(ctx)
	l.Leaving.Range(func(id, _ any) bool {
		if _, listed := l.Members.Get(id.(string)); !listed {
			l.Leaving.Delete(id)
		}
		return true
	})
	members := l.Members.All()
	// Shuffle the members so that none starves while admissions are rate-limited.
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, m := range members {
		// Return promptly, because the next term's duties cannot start until this loop has
		// returned.
		if ctx.Err() != nil {
			return
		}
		a := l.ReconcileMember(ctx, m)
		if a == (Admission{}) {
			continue
		}
		waiting[m.ID] = a
		if _, log := logLimiter.Pass(time.Now(), m.ID); !log {
			continue
		}
		if a.rejection != "" {
			l.Log.Error("refused a replica", "name", m.Name, "id", m.ID, "reason", a.rejection)
		} else {
			l.Log.Warn("a new replica has to wait", "name", m.Name, "id", m.ID, "reason", a.Delayed)
		}
	}
	l.admissions.Store(&waiting)
}

// ServeAdmission tells the replica whose ID is in the query why it has not been added to the
// cluster. A follower responds only with the leader's ID and name.
func (l *Leader) ServeAdmission(w http.ResponseWriter, req *http.Request) {
	term := l.Terms.Term()
	a := rpc.AdmissionResponse{Leader: term.Leader, Name: l.Directory.NameOf(term.Leader)}
	if id := req.URL.Query().Get("id"); term.Own {
		admission := (*l.admissions.Load())[id]
		a.Rejected = admission.rejection
		a.Delayed = admission.Delayed
		if _, in := l.Servers.All()[id]; in {
			a.Delayed = l.unreachable(req.Context(), id)
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(a)
}

// unreachable returns the reason why the leader cannot connect to a replica that it has added. The
// result is "" if the leader can connect.
func (l *Leader) unreachable(ctx context.Context, id string) string {
	ctx, cancel := context.WithTimeout(ctx, l.Peers.ScaleTimeout(rpc.CallTimeout/2))
	defer cancel()
	c, err := l.Dialer.Dial(ctx, port.KindCall, id)
	if err == nil {
		_ = c.Close()
		return ""
	}
	return fmt.Sprintf(
		"it was added to the cluster, but the leader cannot connect to its cluster port (%s): open that port, or "+
			"set -cluster-advertise-address", api.OneLine(err))
}

// foreign returns the reason for rejecting a member of another cluster. If this replica formed a
// cluster by itself despite -join, the message advises fixing this replica instead of the member.
func (l *Leader) foreign(m gossip.Member) string {
	if why := l.Membership.JoinsOtherCluster(); why != "" {
		return fmt.Sprintf("it belongs to another cluster, %.8s…; this replica is waiting: %s", m.Cluster, why)
	}
	return fmt.Sprintf("it belongs to another cluster, %.8s…, not to %.8s…: "+
		"correct the -join that leads to the wrong one, or %s", m.Cluster, l.Data.Cluster(), diag.MergeAdvice)
}
