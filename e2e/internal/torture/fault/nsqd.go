package fault

import (
	"context"
	"math/rand/v2"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// disturbClients pauses or isolates an nsqd, or sends garbage to a replica.
func disturbClients(s *Scene, r *rand.Rand) Fault {
	if r.IntN(3) == 0 {
		return intrude(s, r)
	}
	return disturbNsqd(s, r)
}

// disturbNsqd pauses an nsqd or partitions it from all replicas. The nsqd is still alive, so it
// must stay listed.
func disturbNsqd(s *Scene, r *rand.Rand) Fault {
	victim := s.Nsqds[r.IntN(len(s.Nsqds))]
	if r.IntN(2) == 0 {
		return Fault{
			What:     "pause nsqd " + victim.Node.Name,
			Replicas: []string{victim.Node.Name},
			Begin: func(context.Context) (func() error, error) {
				return victim.Process.Resume, victim.Process.Pause()
			},
		}
	}
	var links netlab.Links
	for _, replica := range s.Replicas {
		links = append(links, netlab.Between(victim.Node, replica.Node)...)
	}
	f := cut(s, "isolate nsqd "+victim.Node.Name, links)
	f.Replicas = []string{victim.Node.Name}
	return f
}
