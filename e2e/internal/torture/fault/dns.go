package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// breakDNS makes the DNS server stop responding or return wrong answers. Usually the fault also
// restarts some replicas, which then have to find each other without DNS.
func breakDNS(s *Scene, r *rand.Rand) Fault {
	how := []struct {
		fault netlab.NameFault
		what  string
	}{{netlab.NamesSilent, "DNS does not respond"}, {netlab.NamesUnknown, "DNS returns NXDOMAIN"},
		{netlab.NamesSwapped, "DNS returns wrong addresses"}}[r.IntN(3)]
	f := Fault{What: how.what, Replicas: []string{"name server"}}
	victims := pickReplicas(s, r)
	restart := r.IntN(3) > 0
	if restart {
		// Leave enough time for an election.
		f.Length = s.Longest/4 + time.Duration(r.Int64N(int64(s.Longest)*3/4))
		f.What = fmt.Sprintf("%s, and %s restart", how.what, strings.Join(names(victims), ", "))
		f.Replicas = names(victims)
	}
	f.Begin = func(context.Context) (func() error, error) {
		s.Names.SetFault(how.fault)
		end := func() error { s.Names.SetFault(netlab.NamesRight); return nil }
		if !restart {
			return end, nil
		}
		s.kill(victims...)
		return end, start(s, victims)
	}
	return f
}
