package findings

import (
	"flag"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

var seeds = flag.Uint64("seeds", 10_000, "number of seeds for TestInconsistentFactsCauseNoPanic")

// The facts are read at different moments and come from different releases, so no check may assume
// that they agree. A panic in the diagnosis can end every replica at once.
func TestInconsistentFactsCauseNoPanic(t *testing.T) {
	for seed := range *seeds {
		diagnoseRandomFacts(t, seed)
	}
}

// diagnoseRandomFacts passes the facts of one seed through the diagnosis and the code that reads it.
func diagnoseRandomFacts(t *testing.T, seed uint64) {
	t.Helper()
	defer func() {
		if p := recover(); p != nil {
			t.Fatalf("seed %d: panic: %v\n%s", seed, p, debug.Stack())
		}
	}()
	f := randomFacts(seed)
	LastBackupOf(f)
	diagnosed := Diagnose(f)

	var tracker Tracker
	tracker.Date(f.Now, diagnosed.Findings)
	tracker.Due(f.Now, func(api.Finding) bool { return true })
	var log ErrorLog
	log.Discount(diagnosed.Findings)
	log.IgnoreDeadReaders(diagnosed.Members)

	// The random status stands for one that another release has diagnosed.
	for _, s := range []*api.Status{&diagnosed, &f.Status} {
		Summarize(s)
		StillJoining(s)
		for _, outage := range []Outage{{}, {Restart: "r1"}, {LostVoters: 1}, {Nsqlookupd: true}} {
			WhyUnsafe(s, outage)
		}
	}
}

// randomFacts returns facts that depend only on the seed. Reflection covers new fields too.
func randomFacts(seed uint64) (f Facts) {
	g := &generator{rand: rand.New(rand.NewPCG(seed, 0)), omitted: make(map[string]bool)}
	g.omitRate = pick(g, 0.1, 0.4, 0.6, 0.8)
	// Without these fields, most checks return at once.
	for _, field := range []string{"Now", "Status", "Members", "Reports", "ID", "Name", "Role", "Alive", "Health"} {
		g.omitted[field] = false
	}
	g.fill(reflect.ValueOf(&f).Elem(), "")
	// Some checks need a cluster that is nearly healthy, which random members rarely form.
	if g.oneIn(2) {
		f.Status.Members = threeVoters().Status.Members[g.rand.IntN(3):]
		g.fill(reflect.ValueOf(&f.Status.Members[0].Health).Elem(), "Health")
	}
	return f
}

// generator draws values from small sets, so that they often match each other.
type generator struct {
	rand *rand.Rand
	// omitted records, by name, the fields that stay zero throughout the facts. If every fault were
	// present, the first checks would explain all replicas, and the later checks would skip them.
	omitted  map[string]bool
	omitRate float64
}

func pick[T any](g *generator, values ...T) T { return values[g.rand.IntN(len(values))] }

func (g *generator) oneIn(n int) bool { return g.rand.IntN(n) == 0 }

// fill sets v, which is the named field or one of its elements. It panics on a field that it cannot
// set, so that none goes untested.
func (g *generator) fill(v reflect.Value, field string) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(g.time()))
	case field == "ClockMS" && !g.oneIn(10):
		v.SetInt(g.time().UnixMilli())
	case v.CanInt():
		v.SetInt(pick[int64](g, -1, 1, 2, 3, 500, 4000, 20_000, 1e9, math.MinInt64, math.MaxInt64))
	case v.CanUint():
		v.SetUint(pick[uint64](g, 1, 2, 8, 1000, 1e6, math.MaxUint64))
	case v.CanFloat():
		v.SetFloat(pick(g, -1, 0.5, 500, math.MaxFloat64))
	case v.Kind() == reflect.Bool:
		v.SetBool(!g.oneIn(4))
	case v.Kind() == reflect.String && g.oneIn(25):
		v.SetString(pick(g, "", " ", ":", "`", "\xff\n", diag.Replica+": ", strings.Repeat("é", 200)))
	case v.Type() == reflect.TypeFor[string]():
		v.SetString(g.text(field))
	case constants[v.Type()] != nil:
		v.Set(reflect.ValueOf(pick(g, constants[v.Type()]...)))
	case v.Kind() == reflect.Slice:
		n := g.length(field)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			g.fill(v.Index(i), field)
		}
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range g.length(field) {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			g.fill(key, "ID")
			g.fill(value, field)
			v.SetMapIndex(key, value)
		}
	case v.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			if !g.omits(f.Name) {
				g.fill(value, f.Name)
			}
		}
	default:
		panic("the generator has no values for " + field + " of type " + v.Type().String())
	}
}

// omits reports whether to leave a field zero, either throughout the facts or just this once.
func (g *generator) omits(field string) bool {
	if _, decided := g.omitted[field]; !decided {
		g.omitted[field] = g.rand.Float64() < g.omitRate
	}
	return g.omitted[field] || g.oneIn(12)
}

func (g *generator) time() time.Time {
	offset := pick(g, 0, 0, 0, 10*time.Second, time.Hour, 9000*time.Hour)
	return now.Add(pick(g, offset, -offset))
}

func (g *generator) length(field string) int {
	switch {
	case g.oneIn(100):
		return max(maxNames, maxTopics) + 1
	case field == "Members":
		return g.rand.IntN(6)
	case field == "Reports":
		return g.rand.IntN(12)
	}
	return g.rand.IntN(3)
}

// text returns a plausible value for a field of type string.
func (g *generator) text(field string) string {
	switch field {
	case "ID":
		return pick(g, "1", "2", "3", "4")
	case "Name", "Leader", "Replica", "Where", "Subject", "Unused", "Vacant", "From", "To", "Critical":
		return pick(g, "r1", "r2", "r3", "r4")
	case "TCP", "HTTP", "Cluster", "Gossip", "RemoteAddress", "Producer", "Replaces", "NsqdAddress":
		return pick(g, "a.test:1", "a.test:2", "b.test:1", "127.0.0.1:1", "[::]:1", ":1")
	case "Kind":
		return pick(g, diag.Kinds()...)
	case "Fault":
		return pick(g, diag.NoLeader, diag.NoCluster, diag.NotReady, diag.DiskFull, diag.DiskFailed,
			diag.SlowDisk, diag.Diverged)
	case "ConnectFailures":
		return pick(g, diag.Silent, diag.Expired, diag.SeenExpired, diag.Partition, diag.KeyMismatch, diag.Certificate)
	case "Cause":
		return pick(g, slices.Sorted(maps.Keys(handshakeCauses))...)
	case "Version":
		return pick(g, "1.2.0", "1.1.3", "0.2.0", "dev")
	}
	return pick(g, "a", "b", diag.NoAuthFile, "c: d; `e`")
}

// constants holds the values of each named string type. A repeated value is drawn more often.
var constants = byType(
	diag.RepairOn, diag.RepairOff, diag.RepairLocal,
	api.RoleLeader, api.RoleVoter, api.RoleVoter, api.RoleVoter, api.RoleJoining, api.RoleReader, api.RoleNone,
	api.HealthHealthy, api.HealthHealthy, api.HealthNotInGossip, api.HealthNotInGossip, api.HealthNotSeen,
	api.HealthUnresponsive, api.HealthGone, api.HealthOtherCluster,
	api.Problem, api.Warning, api.Note,
	api.TLSOff, api.TLSPrefer, api.TLSRequire,
	api.WithoutQuorumAuto, api.WithoutQuorumServe, api.WithoutQuorumOverlay,
	api.CommitOK, api.CommitDelayed, api.CommitFailing,
	api.CauseDisk, api.CauseNoLeader, api.CauseStalled, api.CauseSlow,
	api.CauseClusterExpiry, api.CauseClientExpiry, api.CauseDistrust,
)

func byType(values ...any) map[reflect.Type][]any {
	groups := make(map[reflect.Type][]any)
	for _, v := range values {
		groups[reflect.TypeOf(v)] = append(groups[reflect.TypeOf(v)], v)
	}
	return groups
}
