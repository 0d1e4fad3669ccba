package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/disk"
	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// Fault is one fault, ready to be injected.
type Fault struct {
	Kind string
	What string
	// Replicas holds the replicas or nsqds that the fault affects.
	Replicas []string
	// Joins is true if the fault temporarily adds a voter to the cluster.
	Joins bool
	// Wipes is true if the affected replica may lose its data.
	Wipes bool
	// SlowsDisks is true if the fault slows the disks of the affected replicas.
	SlowsDisks bool
	Length     time.Duration
	Begin      func(ctx context.Context) (end func() error, err error)
}

// Scene is a fleet together with the state that its faults share.
type Scene struct {
	*fleet.Fleet
	// Restarted is called before a process is restarted.
	Restarted func(replica string)
	Restore   func(ctx context.Context, at *fleet.Replica, file string) error
	Import    func(ctx context.Context, at, from *fleet.Replica) error
	// Longest is the maximum duration of a fault.
	Longest time.Duration
	// Names is nil unless the replicas use DNS names.
	Names *netlab.NameServer
	// Disks maps a replica's name to its disk, for each replica that has a disk of its own.
	Disks map[string]*disk.Disk

	// mayEnd holds the names of the replicas that may have exited because of a fault.
	mayEnd sync.Map
	// startMu is held while a process starts or its data is changed.
	startMu sync.Mutex
	// isWiped is set if a replica has lost its data and is not yet known to be a voter again.
	isWiped atomic.Bool
	// spare is an extra replica, created on first use. A fault must set isWiped before it uses the
	// spare.
	spare *fleet.Replica

	importing sync.Mutex
	// stock is an nsqlookupd to import from. It is created on first use.
	stock *fleet.Replica
}

// All returns the fleet's replicas, plus the spare replica if that has ever run. Do not call All
// while a fault is active.
func (s *Scene) All() []*fleet.Replica {
	if s.spare == nil || s.spare.Process == nil {
		return s.Replicas
	}
	return append(slices.Clone(s.Replicas), s.spare)
}

// Wiped reports whether a replica has lost its data since the last Reset. If so, no other replica
// may lose its data.
func (s *Scene) Wiped() bool { return s.isWiped.Load() }

// MayEnd reports whether a fault since the last Reset may have made the replica exit.
func (s *Scene) MayEnd(replica string) bool {
	_, may := s.mayEnd.Load(replica)
	return may
}

// Reset records that all replicas are running and have their data again.
func (s *Scene) Reset() {
	s.isWiped.Store(false)
	s.mayEnd.Clear()
}

// These kinds of fault are injected in addition to the regular ones.
const (
	// Secrets applies only to fleets that require TLS and tokens.
	Secrets  = "f17"
	SlowDisk = "f20"
	// Names applies only to fleets that use DNS names.
	Names  = "f21"
	Clocks = "f22"
)

// kinds maps each kind of fault to its description and the function that draws one.
var kinds = map[string]struct {
	what string
	draw func(*Scene, *rand.Rand) Fault
}{
	"f1":     {"kill -9 one or more replicas, and restart them later", kill},
	"f2":     {"pause one or more replicas with SIGSTOP", pause},
	"f3":     {"partition a replica from its peers", cutBothWays},
	"f4":     {"drop a replica's inbound or outbound peer traffic", cutOneWay},
	"f5":     {"cut one link; with five replicas, form two halves that share one replica", bridge},
	"f6":     {"drop or delay a replica's packets", worsen},
	"f7":     {"block a replica's gossip port, its cluster port, or only UDP", cutPlane},
	"f8":     {"move replicas to new addresses, or swap their addresses", move},
	"f9":     {"transfer leadership", transfer},
	"f10":    {"wipe a replica, add one that then leaves or dies, or replace one", changeMembers},
	"f12":    {"flip bits in a stopped replica's log, and wipe it if it refuses to start", corrupt},
	"f13":    {"cut the power of one or more replicas, losing unsynced writes", losePower},
	"f14":    {"step a replica's wall clock, or restart it with another monotonic clock", jump},
	"f15":    {"exhaust file descriptors, memory or disk space, or hang a disk", starve},
	Secrets:  {"rotate or corrupt credentials, or let a certificate expire (secured runs only)", replaceSecrets},
	"f18":    {"pause or isolate an nsqd, or send garbage to all of a replica's ports", disturbClients},
	"f19":    {"restore a backup, or import the topics of an nsqlookupd", restoreOrImport},
	SlowDisk: {"add 50 to 800 ms to each sync of one or more replicas (with every second group)", slowDown},
	Names:    {"make DNS fail or give wrong answers while replicas restart (with every third group)", breakDNS},
	Clocks:   {"skew all wall clocks by hours (with every fourth group)", skewClocks},
}

// Kinds returns each kind's name followed by its description.
func Kinds() []string {
	var all []string
	for name, k := range kinds {
		all = append(all, name+" "+k.what)
	}
	slices.SortFunc(all, func(a, b string) int { return strings.Compare(pad(a), pad(b)) })
	return all
}

func pad(name string) string {
	number, _, _ := strings.Cut(name, " ")
	return fmt.Sprintf("%4s", number)
}

// Check returns an error if one of the names is not a kind of fault.
func Check(names []string) error {
	for _, name := range names {
		if _, ok := kinds[name]; !ok {
			return fmt.Errorf("unknown fault %q; choose from:\n  %s", name, strings.Join(Kinds(), "\n  "))
		}
	}
	return nil
}

// Draw returns a random fault of one of the named kinds.
func Draw(s *Scene, r *rand.Rand, names []string) Fault {
	name := names[r.IntN(len(names))]
	f := kinds[name].draw(s, r)
	f.Kind = name
	if f.Length == 0 {
		f.Length = length(r, s.Longest)
	}
	return f
}

// length returns a random duration on a roughly logarithmic scale, so short faults are the most
// common.
func length(r *rand.Rand, longest time.Duration) time.Duration {
	const shortest = 200 * time.Millisecond
	steps := 0
	for d := shortest; d < longest; d *= 2 {
		steps++
	}
	base := shortest << r.IntN(max(1, steps))
	return min(longest, base+time.Duration(r.Int64N(int64(base))))
}

// pickReplicas picks one random replica, or sometimes several.
func pickReplicas(s *Scene, r *rand.Rand) []*fleet.Replica {
	all := slices.Clone(s.Replicas)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	n := 1
	for n < len(all) && r.IntN(3) == 0 {
		n++
	}
	return all[:n]
}

func names(replicas []*fleet.Replica) []string {
	var all []string
	for _, r := range replicas {
		all = append(all, r.Name())
	}
	slices.Sort(all)
	return all
}
