package roster

import (
	"context"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// takeoverAfter is how long a replica must be dead before a new replica may take its name. The new
// replica may be a different machine that was given the name by mistake, while the old replica is
// only restarting. A restart usually takes less than this time.
const takeoverAfter = 3 * time.Second

// decideTakeover decides whether a new replica may take the name of an existing server. allowed is
// true if it may. rejected is true if the new replica needs another name. If both are false, the
// new replica must wait, because the server may come back.
func decideTakeover(holder peers.Liveness, now time.Time) (allowed, rejected bool) {
	return holder.State == peers.Dead && now.Sub(holder.Since) >= takeoverAfter, holder.State == peers.Alive
}

// deadNamesakes returns the dead servers that have the same name as a new replica. If a server with
// that name may still be alive, deadNamesakes instead returns the reason why the new replica has to
// wait.
func (l *Leader) deadNamesakes(ctx context.Context, newcomer gossip.Member) ([]string, Admission) {
	var dead []string
	for id := range l.Servers.All() {
		if l.Directory.NameOf(id) != newcomer.Name {
			continue
		}
		switch given, rejected := decideTakeover(l.Detector.Probe(ctx, id).Liveness, time.Now()); {
		case rejected:
			return nil, Admission{rejection: nameTaken(newcomer, id, l.Peers.Get(id).LastKnown())}
		case !given:
			const why = "replica %.8s… has the same name and is not responding: " +
				"the new replica will replace it once it has been dead for %s"
			return nil, Admission{Delayed: fmt.Sprintf(why, id, takeoverAfter)}
		}
		dead = append(dead, id)
	}
	return dead, Admission{}
}

// nameTaken returns the message for a new replica whose name is in use by a live replica.
func nameTaken(newcomer gossip.Member, holder string, at api.Addresses) string {
	return fmt.Sprintf(
		"the name %s is taken: replica %.8s… is alive at %s; %sstart the new one with another -name",
		newcomer.Name, holder, at.Cluster, gossip.JoinPortHint(newcomer.Gossip, at.Gossip))
}
