package peers

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
)

// startSurveys surveys the replicas a, b and c. Replica c takes the given time to respond.
func startSurveys(t *testing.T, slow time.Duration) (s *surveys, probes *atomic.Int32) {
	probes = new(atomic.Int32)
	made := newSurveys()
	list, probe := func() []string { return []string{"a", "b", "c"} }, func(ctx context.Context, id string) Seen {
		probes.Add(1)
		if id == "c" {
			select {
			case <-time.After(slow):
			case <-ctx.Done():
			}
		}
		return Seen{Stats: Stats{ID: id}}
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { made.run(ctx, list, probe) })
	t.Cleanup(func() { stop(); running.Wait() })
	return &made, probes
}

func TestAThousandRequestsShareASurvey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, probes := startSurveys(t, probeTimeout)
		var requests sync.WaitGroup
		for i := range 1000 {
			requests.Go(func() {
				time.Sleep(time.Duration(i) * probeTimeout / 1001) // All requests arrive during the first survey.
				if seen := s.joinOrStart(t.Context()); len(seen) != 3 || seen["c"].Stats.ID != "c" {
					t.Errorf("survey result = %v", seen)
				}
			})
		}
		began := time.Now()
		requests.Wait()
		if took := time.Since(began); probes.Load() != 3 || took != probeTimeout {
			t.Errorf("%d probes in %s, want one for each of 3 replicas in %s", probes.Load(), took, probeTimeout)
		}
		s.joinOrStart(t.Context())
		if probes.Load() != 6 {
			t.Errorf("%d probes after another request, want 6 because old results must not be reused", probes.Load())
		}
	})
}

func TestSurveyEndsWithoutAllResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := startSurveys(t, time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		seen := s.joinOrStart(ctx)
		if took := time.Since(began); took != 100*time.Millisecond || len(seen) != 2 {
			t.Errorf("%d results after %s, want 2 after 100ms", len(seen), took)
		}
	})
}

// replicaA is the Local of replica a, in a cluster of a and b.
type replicaA struct{}

func (replicaA) Stats() Stats               { return Stats{ID: "a"} }
func (replicaA) ClusterID() string          { return "" }
func (replicaA) ServerIDs() map[string]bool { return map[string]bool{"a": true, "b": true} }

// delayedAsker is an Asker that records its calls as rpc.Client does.
type delayedAsker struct {
	table *Table
	// delay is how long a replica takes to respond.
	delay time.Duration
}

func (r delayedAsker) Stats(ctx context.Context, id string, _ ...string) (Stats, error) {
	began := time.Now()
	select {
	case <-time.After(r.delay):
		r.table.RecordContact(id)
		return Stats{ID: id}, nil
	case <-ctx.Done():
		r.table.Failed(id, began, Failure{Err: ctx.Err()})
		return Stats{}, ctx.Err()
	}
}

// startDetector runs the detector of replica a, which last heard from replica b a second ago.
func startDetector(t *testing.T, roundTrip, delay time.Duration) *FailureDetector {
	table := NewTable()
	table.AddAddress("b", "h:1")
	table.NoteRoundTrip("b", roundTrip)
	table.RecordContact("b")
	d := NewFailureDetector(DetectorConfig{
		ID: "a", Local: replicaA{}, Table: table, Members: gossip.NewMembers(), Asker: delayedAsker{table, delay},
	})
	go func() { _ = d.Run(t.Context()) }()
	time.Sleep(time.Second)
	return d
}

// On a long link, a probe's timeout is too short to count as a failed call. The replica must be overdue all the same,
// or the checks that precede a restart would count on a voter that has just died.
func TestReplicaThatMissesASurveyIsOverdue(t *testing.T) {
	for _, c := range []struct {
		name             string
		roundTrip, delay time.Duration
		// otherCall is true if the replica responds to another call during the survey.
		otherCall, overdue bool
	}{
		{"silent on a short link", time.Millisecond, time.Hour, false, true},
		{"silent on a long link", 90 * time.Millisecond, time.Hour, false, true},
		{"responds on a long link", 90 * time.Millisecond, 90 * time.Millisecond, false, false},
		{"responds only to another call", 90 * time.Millisecond, time.Hour, true, false},
		{"too far away for a probe", 450 * time.Millisecond, 450 * time.Millisecond, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := startDetector(t, c.roundTrip, c.delay)
				if c.otherCall {
					time.AfterFunc(c.roundTrip, func() { d.Table.RecordContact("b") })
				}
				if seen := d.Survey(t.Context()); seen["b"].Overdue != c.overdue || seen["a"].Overdue {
					t.Errorf("a is overdue: %t, and b: %t; want false and %t",
						seen["a"].Overdue, seen["b"].Overdue, c.overdue)
				}
			})
		})
	}
}

func TestCanceledSurveyBlamesNoReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := startDetector(t, time.Millisecond, time.Millisecond)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if d.Survey(ctx)["b"].Overdue {
			t.Error("b is overdue, although the caller did not wait for its response")
		}
	})
}
