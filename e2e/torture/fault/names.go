package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/netlab"
)

// mislead makes the name server fall silent or answer wrongly. Sometimes it also restarts replicas
// meanwhile, which have to find each other without names.
func mislead(s *Scene, r *rand.Rand) Fault {
	how := []struct {
		fault netlab.NameFault
		what  string
	}{{netlab.NamesSilent, "the name server is silent"}, {netlab.NamesUnknown, "the name server knows nobody"},
		{netlab.NamesSwapped, "the name server answers with addresses of others"}}[r.IntN(3)]
	f := Fault{What: how.what, Replicas: []string{"name server"}}
	victims := some(s, r)
	restart := r.IntN(3) > 0
	if restart {
		f.Length = s.Longest/4 + time.Duration(r.Int64N(int64(s.Longest)*3/4)) // there must be time for an election
		f.What, f.Replicas = fmt.Sprintf("%s, and %s restart", how.what, strings.Join(names(victims), ", ")),
			names(victims)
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
