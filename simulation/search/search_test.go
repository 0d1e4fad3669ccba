package search

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
)

func TestMain(m *testing.M) {
	// A simulation has a small heap and allocates quickly, so the default would collect garbage all the time.
	debug.SetGCPercent(400)
	m.Run()
}

// TestSeeds runs a few plans. `make simulate` runs many.
func TestSeeds(t *testing.T) {
	for seed := uint64(1); seed <= 4; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			var log strings.Builder
			plan := Draw(seed)
			if outcome := Run(t, plan, &log); outcome.Check != "" {
				t.Errorf("%s\n%s\n%s: %s", &log, plan, outcome.Check, outcome.Failure)
			}
		})
	}
}

func TestRunReportsAFailedCheck(t *testing.T) {
	t.Parallel()
	// With a round trip of several seconds, no cluster can form.
	plan := Plan{Clusters: []Cluster{{Voters: 2, Join: JoinNames, Security: Plain}}, Latency: 5 * time.Second}
	var log strings.Builder
	if outcome := Run(t, plan, &log); outcome.Check != "formation" || !strings.Contains(log.String(), "FAILED") {
		t.Errorf("got %+v, with the log:\n%s", outcome, &log)
	}
}

func TestPlansAreRepeatableAndUseEveryAction(t *testing.T) {
	drawn := make(map[[2]string]bool)
	for seed := range uint64(1000) {
		var saved Plan
		encoded, err := json.Marshal(Draw(seed))
		if err == nil {
			err = json.Unmarshal(encoded, &saved)
		}
		if err != nil || !reflect.DeepEqual(saved, Draw(seed)) {
			t.Fatalf("seed %d: got\n%s(error %v), want\n%s", seed, saved, err, Draw(seed))
		}
		for _, step := range saved.Steps {
			drawn[[2]string{step.Action, ""}] = true
			drawn[[2]string{step.Action, step.Variant}] = true
		}
	}
	for _, a := range actions {
		for _, variant := range append([]string{""}, a.variants...) {
			if !drawn[[2]string{a.name, variant}] {
				t.Errorf("no plan contains %s (%s)", a.name, variant)
			}
		}
	}
}

func TestPlansCoverEveryDeployment(t *testing.T) {
	const seeds = 1000
	drawn := make(map[string]int)
	for seed := range uint64(seeds) {
		c := Draw(seed).Clusters[0]
		only := func(mode NsqdMode) bool {
			return slices.Equal(slices.Compact(slices.Clone(c.Nsqds)), []NsqdMode{mode})
		}
		for kind, is := range map[string]bool{
			"the default": c.WithoutQuorum == "",
			"recommended": c.Recommended,
			"one address": c.WithoutQuorum == "" && only(OneAddress),
			"a balancer":  c.WithoutQuorum == "" && only(Balancer) && !c.SharedName,
			"shared name": c.WithoutQuorum == "" && c.SharedName,
			"overlay":     c.WithoutQuorum == api.WithoutQuorumOverlay,
			"serve":       c.WithoutQuorum == api.WithoutQuorumServe,
		} {
			if is {
				drawn[kind]++
			}
		}
	}
	for kind, percent := range map[string]int{
		"the default": 75, "recommended": 50, "one address": 3, "a balancer": 3, "shared name": 3,
		"overlay": 3, "serve": 3,
	} {
		if drawn[kind]*100 < percent*seeds {
			t.Errorf("%s: only %d of %d plans, want %d%%", kind, drawn[kind], seeds, percent)
		}
	}
}

// TestComparisonFindsAWorseDeployment passes the mode serve off as the recommended deployment. A partitioned
// replica then turns unready, disconnects its nsqds and keeps listing those that stop afterwards.
func TestComparisonFindsAWorseDeployment(t *testing.T) {
	t.Parallel()
	plan := Plan{
		Clusters: []Cluster{{
			Recommended:   true,
			Voters:        3,
			Join:          JoinNames,
			Security:      Plain,
			Grace:         8 * time.Second,
			WithoutQuorum: api.WithoutQuorumServe,
			Nsqds:         []NsqdMode{AllAddresses, AllAddresses},
		}},
		Steps: []Step{
			{After: time.Second, Action: "partition", Variant: "both ways", Target: 1, Lasts: 40 * time.Second},
			{After: 6 * time.Second, Action: "stop an nsqd", Variant: "for good"},
			{Action: "start nsqds", Variant: "for good", Count: 1},
		},
		Ignore: Checks(),
	}
	outcome := Run(t, plan, io.Discard)
	for _, c := range []Check{checkUnlistedInTime, checkCompleteKeeps} {
		if outcome.Ignored[c] == "" {
			t.Errorf("%q applied %d times and did not fail; the outcome is %+v", c, outcome.Applied[c], outcome)
		}
	}
}

func TestEachUseOfAnExcuseIsRecorded(t *testing.T) {
	for _, c := range []struct{ applies, noExcuses, excused bool }{
		{applies: true, excused: true},
		{applies: true, noExcuses: true},
		{},
	} {
		simulation.Run(t, 1, func(w *simulation.World) {
			r := &run{World: w, plan: Plan{NoExcuses: c.noExcuses}, tally: tally{ignored: make(map[Check]string)}}
			if got := r.excuse("limit", c.applies); got != c.excused || (len(r.tally.ignored) > 0) != c.excused {
				w.Errorf("%+v: got %t, and recorded %q", c, got, r.tally.ignored)
			}
		})
	}
}

// TestQuietPlan runs a plan in which no traffic repairs a partition or a deletion.
func TestQuietPlan(t *testing.T) {
	t.Parallel()
	plan := Plan{
		Clusters: []Cluster{{
			Recommended: true,
			Voters:      3,
			Join:        JoinNames,
			Security:    Plain,
			Nsqds:       []NsqdMode{AllAddresses, AllAddresses},
			Watch:       true,
		}},
		Quiet: true,
		Steps: []Step{
			{After: time.Second, Action: "stop an nsqd", Variant: "for good"},
			{After: 20 * time.Second, Action: "delete", Variant: "topic", LookupdsOnly: true},
			{After: time.Second, Action: "partition", Variant: "both ways", Target: 1, Lasts: 10 * time.Second},
		},
	}
	var log strings.Builder
	outcome := Run(t, plan, &log)
	if outcome.Check != "" {
		t.Fatalf("%s\n%s: %s", &log, outcome.Check, outcome.Failure)
	}
	for _, c := range []Check{checkRest, checkHalfDeletions, checkDisconnects, checkSnapshots} {
		if outcome.Applied[c] == 0 {
			t.Errorf("%q never applied", c)
		}
	}
}

func TestShrinkKeepsOnlyWhatTheFailureNeeds(t *testing.T) {
	plan := Plan{Clusters: []Cluster{{Voters: 5, Readers: 1, Join: JoinIPs, Security: RequireTLS}}}
	for i := range 11 {
		plan.Steps = append(plan.Steps, Step{After: time.Second, Action: fmt.Sprint(i), Count: 3})
	}
	has := func(p Plan, action string) bool {
		return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Action == action })
	}
	got := Shrink(plan, func(p Plan) bool { return has(p, "2") && has(p, "7") && p.Clusters[0].Security == RequireTLS })
	want := Plan{
		Clusters: []Cluster{{Voters: 3, Join: JoinNames, Security: RequireTLS}},
		Steps: []Step{
			{After: 3 * time.Second, Action: "2", Count: 1},
			{After: 5 * time.Second, Action: "7", Count: 1},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestLedger(t *testing.T) {
	var failed []string
	l := newLedger(func(c Check, ok bool, _ string, _ ...any) {
		if !ok {
			failed = append(failed, string(c))
		}
	})
	a, b := l.instruments("a"), l.instruments("b")
	a.Elected("one", 2, "a")
	b.Elected("one", 2, "a")
	b.Elected("two", 2, "b")
	a.Applying("one", &raft.Log{Index: 5, Term: 2, Data: []byte("x")})
	b.Applying("one", &raft.Log{Index: 5, Term: 2, Data: []byte("x")})
	b.Applying("two", &raft.Log{Index: 5, Term: 3})
	if len(failed) > 0 {
		t.Fatalf("a correct history fails %q", failed)
	}
	b.Elected("one", 2, "b")
	b.Applying("one", &raft.Log{Index: 5, Term: 3, Data: []byte("x")})
	b.Applying("one", &raft.Log{Index: 5, Term: 2, Data: []byte("y")})
	for _, candidate := range []string{"b", "c"} {
		header := raft.RPCHeader{ID: []byte(candidate)}
		b.Voted("one", "a", &raft.RequestVoteRequest{RPCHeader: header, Term: 3, LastLogIndex: 4})
	}
	b.Elected("one", 3, "b")
	want := []string{
		"one leader per term", "one entry per index", "one entry per index", "one vote per term",
		"leaders have all committed entries",
	}
	if !slices.Equal(failed, want) {
		t.Errorf("got the failures %q, want %q", failed, want)
	}
}
