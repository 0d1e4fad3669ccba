package duties

import (
	"context"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// takeoverAfter is how long a replica has to be dead before a new one gets its name. A restart usually takes less, and
// the new one may be another machine that has the same name by mistake.
const takeoverAfter = 3 * time.Second

// decideTakeover decides whether a new replica may have the name of a server. given says that it may, and refused that
// it needs another name. If both are false it has to wait, because the server may come back.
func decideTakeover(holder peers.Liveness, now time.Time) (given, refused bool) {
	return holder.State == peers.Dead && now.Sub(holder.Since) >= takeoverAfter, holder.State == peers.Alive
}

// deadNamesakes returns the dead servers that have the name of a new replica. If a server of that name
// may still be alive, it returns why the new replica has to wait instead.
func (l *Leader) deadNamesakes(ctx context.Context, newcomer gossip.Member) ([]string, Admission) {
	var dead []string
	for id := range l.servers.All() {
		if l.directory.NameOf(id) != newcomer.Name {
			continue
		}
		switch given, refused := decideTakeover(l.detector.Probe(ctx, id).Liveness, time.Now()); {
		case refused:
			return nil, Admission{refused: nameTaken(newcomer.Name, id, l.peers.Get(id).LastKnown())}
		case !given:
			const why = "replica %.8s… of that name does not answer: " +
				"the new one replaces it when it has been dead for %s"
			return nil, Admission{Delayed: fmt.Sprintf(why, id, takeoverAfter)}
		}
		dead = append(dead, id)
	}
	return dead, Admission{}
}

// nameTaken says that a new replica has the name of a living one, and what to do about it.
func nameTaken(name, holder string, at api.Addresses) string {
	return fmt.Sprintf(
		"the name %s is taken: replica %.8s… of that name is alive, at %s; start the new one with another -name",
		name, holder, at.Cluster)
}
