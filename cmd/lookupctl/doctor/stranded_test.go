package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestStrandedNsqds(t *testing.T) {
	for name, c := range map[string]struct {
		replicas []string
		change   func(*api.Status)
		isNamed  bool
	}{
		"its only replica is down": {[]string{"r3"}, func(*api.Status) {}, true},
		"it has another":           {[]string{"r2", "r3"}, func(*api.Status) {}, false},
		"its replica is up":        {[]string{"r2"}, func(*api.Status) {}, false},
		"there is no leader":       {[]string{"r3"}, func(s *api.Status) { s.Leader = "" }, false},
		"its replica was replaced": {[]string{"replaced"}, func(*api.Status) {}, true},
		"its replica just joined":  {[]string{"new"}, func(*api.Status) {}, false},
		"it uses a load balancer": {[]string{"r3"}, func(s *api.Status) {
			for i := range s.Members {
				s.Members[i].ID, s.Members[i].Addresses.HTTP = s.Members[i].Name, "balancer:4161"
			}
		}, false},
	} {
		cluster := reachable()
		cluster.Status.Members[2].Alive = false
		c.change(&cluster.Status)
		n := api.Nsqd{BroadcastAddress: "a", TCPPort: 4150}
		for _, replica := range c.replicas {
			n.Sessions = append(n.Sessions, api.Session{Replica: replica, Orphan: replica == "replaced"})
		}
		cluster.Nsqds = []api.Nsqd{n}
		isNamed := slices.ContainsFunc(cluster.Examine(t.Context(), time.Second).Findings, func(f Finding) bool {
			return f.Kind == kindStranded && strings.HasSuffix(f.What, "a:4150")
		})
		if isNamed != c.isNamed {
			t.Errorf("%s: named %t", name, isNamed)
		}
	}
}
