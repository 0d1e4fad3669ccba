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

	"github.com/raftlookupd/raftlookupd/e2e/disk"
	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/netlab"
)

// Fault is one fault.
type Fault struct {
	Kind     string
	What     string
	Replicas []string // replicas or nsqds that it touches
	Joins    bool     // one more replica votes during the fault
	Length   time.Duration
	Begin    func(ctx context.Context) (end func() error, err error)
}

// Scene is the fleet for which faults are drawn.
type Scene struct {
	*fleet.Fleet
	Restarted func(replica string) // called before a process is restarted
	Restore   func(ctx context.Context, at *fleet.Replica, file string) error
	Import    func(ctx context.Context, at, from *fleet.Replica) error
	Longest   time.Duration         // duration of a fault
	Names     *netlab.NameServer    // nil if the replicas have no names
	Disks     map[string]*disk.Disk // by replica, for those that have one of their own

	mayEnd   sync.Map       // names of replicas that may have ended by themselves, or that the kernel has killed
	starting sync.Mutex     // held while a process is started, or while its data are changed
	wiped    atomic.Bool    // a replica has lost its data, and may not vote again yet
	spare    *fleet.Replica // made when it is first needed, by the fault that has set wiped

	importing sync.Mutex
	stock     *fleet.Replica // an nsqlookupd to import from, made when it is first needed
}

// All returns the replicas of the fleet, and the spare one if it was ever needed. No fault may be active.
func (s *Scene) All() []*fleet.Replica {
	if s.spare == nil || s.spare.Process == nil {
		return s.Replicas
	}
	return append(slices.Clone(s.Replicas), s.spare)
}

// Wiped reports whether a replica has lost its data since Forget. Until then no other replica may lose its data.
func (s *Scene) Wiped() bool { return s.wiped.Load() }

// MayEnd reports whether a fault since Forget may have ended a replica.
func (s *Scene) MayEnd(replica string) bool {
	_, may := s.mayEnd.Load(replica)
	return may
}

// Forget records that all replicas run and have all data again.
func (s *Scene) Forget() {
	s.wiped.Store(false)
	s.mayEnd.Clear()
}

// These kinds of faults come on top of others.
const (
	Secrets  = "f17" // only secured fleets have it
	SlowDisk = "f20"
	Names    = "f21" // only fleets with names have it
	Clocks   = "f22"
)

// kinds has the function that draws a fault, for each kind.
var kinds = map[string]struct {
	what string
	draw func(*Scene, *rand.Rand) Fault
}{
	"f1": {"kill -9 of one to all replicas, started again later", kill},
	"f2": {"pause (SIGSTOP) of one or more replicas", pause},
	"f3": {"a replica cut off from the others, both ways", cutBothWays},
	"f4": {"a replica that is not heard, or does not hear", cutOneWay},
	"f5": {"one link cut; with five replicas two halves that share one", bridge},
	"f6": {"packets lost by chance, or late", worsen},
	"f7": {"one plane cut: gossip without the cluster port, or the other way round, or UDP alone", cutPlane},
	"f8": {"replicas that move to other addresses, or change theirs with each other", move},
	"f9": {"leadership handed over", transfer},
	"f10": {
		"a replica that loses its data, one more that joins and leaves or dies, or one that takes another's place",
		changeMembers},
	"f12": {"flipped bits in the log of a replica that is down; it must notice, and then starts without data",
		corrupt},
	"f13": {"kill -9 of one to all replicas, and what they have not synced is gone", losePower},
	"f14": {"the clock of a replica jumps, or is another one after a restart", jump},
	"f15": {"no free file descriptors, little memory, full disks, or disks that hang", lack},
	"f16": {"release 0.1.0 on a replica's data path, which it must refuse in one line", downgrade},
	Secrets: {
		"certificates, keys or tokens replaced, a broken file at a reload, or an expired certificate; in secured runs",
		replaceSecrets},
	"f19": {"a backup that is restored, or topics of an nsqlookupd that are imported", bringBack},
	SlowDisk: {
		"disks of one to all replicas that need 50 to 800 ms more for each sync; on top of every second group of other faults", slowDown},
	Names: {
		"a name server that is silent or answers wrongly, while replicas restart; on top of every third group of other faults", mislead},
	Clocks: {
		"wall clocks of all replicas that jump, and differ by hours; on top of every fourth group of other faults",
		spread},
	"f18": {"an nsqd that is paused, or cut off from the replicas; or hostile bytes at all ports of a replica",
		disturbClients},
}

// Kinds returns the kinds of faults, each with a description.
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

// Check returns an error that names an unknown kind.
func Check(names []string) error {
	for _, name := range names {
		if _, ok := kinds[name]; !ok {
			return fmt.Errorf("there is no fault %q; there are:\n  %s", name, strings.Join(Kinds(), "\n  "))
		}
	}
	return nil
}

// Draw draws a fault of one of the kinds.
func Draw(s *Scene, r *rand.Rand, names []string) Fault {
	name := names[r.IntN(len(names))]
	f := kinds[name].draw(s, r)
	f.Kind = name
	if f.Length == 0 {
		f.Length = length(r, s.Longest)
	}
	return f
}

// length draws a duration. Each power of two is equally likely, so short ones are frequent.
func length(r *rand.Rand, longest time.Duration) time.Duration {
	const shortest = 200 * time.Millisecond
	steps := 0
	for d := shortest; d < longest; d *= 2 {
		steps++
	}
	base := shortest << r.IntN(max(1, steps))
	return min(longest, base+time.Duration(r.Int64N(int64(base))))
}

// some draws one replica, or sometimes several.
func some(s *Scene, r *rand.Rand) []*fleet.Replica {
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
