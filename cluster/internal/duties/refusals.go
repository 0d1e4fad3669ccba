package duties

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
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// Admission says why a replica is not part of the cluster yet. It is zero for one that is, or that does not want to be.
type Admission struct {
	refused string // why the leader refuses it; waiting does not help
	Delayed string // why the leader has not added it yet
}

// admissions holds the Admission of each replica that has to wait, by id. It is not modified once it is stored.
type admissions map[string]Admission

// reconcileAll calls ReconcileMember for every member that gossip reports, and stores the results for ServeAdmission.
// lines limits how often each member is logged.
func (l *Leader) reconcileAll(ctx context.Context, lines *logging.Repeats) {
	waiting := make(admissions)
	l.settleNewcomers(ctx)
	l.Leaving.Range(func(id, _ any) bool {
		if _, listed := l.members.Get(id.(string)); !listed {
			l.Leaving.Delete(id)
		}
		return true
	})
	members := l.members.All()
	// so that each gets a turn
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, m := range members {
		if ctx.Err() != nil { // the next term waits for this one
			return
		}
		a := l.ReconcileMember(ctx, m)
		if a == (Admission{}) {
			continue
		}
		waiting[m.ID] = a
		if _, log := lines.Pass(time.Now(), m.ID); !log {
			continue
		}
		if a.refused != "" {
			l.log.Error("refused a replica", "name", m.Name, "id", m.ID, "reason", a.refused)
		} else {
			l.log.Warn("a new replica has to wait", "name", m.Name, "id", m.ID, "reason", a.Delayed)
		}
	}
	l.admissions.Store(&waiting)
}

// ServeAdmission handles the request of a replica, with its id in the query, why it is not part of the cluster. A
// follower answers only with the leader's id and name.
func (l *Leader) ServeAdmission(w http.ResponseWriter, req *http.Request) {
	term := l.leadership.Term()
	a := rpc.AdmissionAnswer{Leader: term.Leader, Name: l.directory.NameOf(term.Leader)}
	if id := req.URL.Query().Get("id"); term.Own {
		admission := (*l.admissions.Load())[id]
		a.Refused, a.Delayed = admission.refused, admission.Delayed
		if _, in := l.servers.All()[id]; in {
			a.Delayed = l.unreachable(req.Context(), id)
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(a)
}

// unreachable returns why the leader cannot connect to a replica that it has added, or "" if it can.
func (l *Leader) unreachable(ctx context.Context, id string) string {
	ctx, cancel := context.WithTimeout(ctx, l.peers.ScaleTimeout(rpc.CallTimeout/2))
	defer cancel()
	c, err := l.dialer.Dial(ctx, port.KindCall, id)
	if err == nil {
		_ = c.Close()
		return ""
	}
	return fmt.Sprintf(
		"it is added to the cluster, but the leader cannot connect to its cluster port (%s): open that port, or set -cluster-advertise-address", api.OneLine(err))
}

// foreign returns why a replica of another cluster is refused. If this replica was started with -join but has formed a
// cluster by itself, the advice is to change this one.
func (l *Leader) foreign(m gossip.Member) string {
	if why := l.membership.JoinsOtherCluster(); why != "" {
		return fmt.Sprintf("it is of another cluster, %.8s…; this replica waits: %s", m.Cluster, why)
	}
	return fmt.Sprintf("it is of another cluster, %.8s…, and this is %.8s…: its -join addresses are wrong, "+
		"or it needs a new data path", m.Cluster, l.data.Cluster())
}
