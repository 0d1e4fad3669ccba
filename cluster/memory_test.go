package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// modelHeap is the heap of a replica whose registry takes the given percentage of its estimated size.
type modelHeap struct {
	replica *cluster.Replica
	percent int64
}

func (h modelHeap) Live() int64 { return h.replica.Registry().Head().Footprint() * h.percent / 100 }

func (modelHeap) Collect() {}

// startWithLittleMemory starts three replicas with the smallest budget, which holds about 2,500 topics with a
// channel if the estimate of their size is exact.
func (w *world) startWithLittleMemory() []*cluster.Replica { return w.startWithHeap(100) }

func (w *world) startWithHeap(percent int64) []*cluster.Replica {
	daemons := w.AddCluster("r", 3, "-register-window=256")
	for _, d := range daemons {
		d.Instruments.Opened = func(r *cluster.Replica) { r.LimitMemory(16<<20, modelHeap{r, percent}) }
	}
	return w.form(daemons)
}

// flood registers new topics until one is rejected, and returns how many were accepted.
func flood(t *testing.T, s *local.Session, prefix string) (accepted int) {
	t.Helper()
	for ; accepted < 10_000; accepted++ {
		if _, err := s.Register(fmt.Sprint(prefix, accepted), "c"); err != nil {
			if !errors.Is(err, api.ErrLimit) || !strings.Contains(err.Error(), "memory limit of 16 MiB") {
				t.Fatal(err)
			}
			return accepted
		}
	}
	t.Fatal("no topic was rejected")
	return 0
}

// fillMemory floods a replica until it rejects topics although none is pending, and returns their prefixes
// and numbers.
func fillMemory(t *testing.T, r *cluster.Replica, s *local.Session) map[string]int {
	t.Helper()
	accepted := make(map[string]int)
	for round := 0; ; round++ {
		prefix := fmt.Sprint("round", round, "-")
		if accepted[prefix] = flood(t, s, prefix); accepted[prefix] == 0 {
			return accepted
		}
		cluster.AwaitApplied(t, r)
	}
}

// awaitMemoryFinding waits until r reports the memory limit of all replicas with the given severity. An
// empty severity stands for no finding.
func awaitMemoryFinding(t *testing.T, r *cluster.Replica, replicas int, want api.Severity) {
	t.Helper()
	eventually.True(t, eventually.Soon, "the finding", func() error {
		reported := 0
		for _, f := range r.Status(t.Context()).Findings {
			if f.Kind == diag.RegistrationLimit {
				t.Fatalf("one cause has a second finding: %+v", f)
			}
			if f.Kind != diag.MemoryLimit {
				continue
			}
			if reported++; f.Severity != want {
				return fmt.Errorf("%+v", f)
			}
		}
		if want != "" && reported != replicas {
			return fmt.Errorf("%d replicas are reported", reported)
		}
		return nil
	})
}

func checkWithinBudget(t *testing.T, r *cluster.Replica, percent int64) {
	t.Helper()
	if used, budget := r.Registry().Head().Footprint(), r.MemoryBudget(); used > budget*percent/100 {
		t.Errorf("the registry occupies %d bytes of a budget of %d", used, budget)
	}
}

// A full cluster rejects only new names, says so, and recovers when topics are deleted.
func TestMemoryLimit(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startWithLittleMemory()
		r := w.follower()
		healthy := cluster.MustOpenSession(t, r, 1)
		cluster.MustRegister(t, healthy, "orders", "billing")
		runaway := cluster.MustOpenSession(t, r, 2)
		accepted := fillMemory(t, r, runaway)
		w.checkSameState()
		checkWithinBudget(t, r, 101)
		awaitMemoryFinding(t, w.leader(), 3, api.Problem)
		for _, creation := range []fsm.Change{fsm.CreateTopic("new"), fsm.CreateChannel("orders", "new")} {
			if err := w.leader().Change(t.Context(), creation); !errors.Is(err, api.ErrLimit) {
				t.Errorf("%+v: %v", creation, err)
			}
		}

		cluster.EndSession(healthy)
		for i, at := range w.running() {
			cluster.MustRegister(t, cluster.MustOpenSession(t, at, 10+i), "orders", "billing")
			if !cluster.Lists(cluster.MustRead(t, at), "orders", 10+i) {
				t.Errorf("%s does not list an nsqd of an existing topic", at.Name())
			}
		}

		for i := range accepted["round0-"] {
			cluster.MustChange(t, r, fsm.DeleteTopic(fmt.Sprint("round0-", i)))
			if i == 200 {
				cluster.EndSession(runaway)
				awaitMemoryFinding(t, r, 3, api.Warning)
			}
		}
		awaitMemoryFinding(t, r, 3, "")
		cluster.MustChange(t, r, fsm.CreateTopic("new"))
	})
}

// The estimate assumes the longest names. With shorter ones, the heap decides.
func TestMemoryLimitFollowsTheHeap(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		r := w.startWithHeap(50)[0]
		fillMemory(t, r, cluster.MustOpenSession(t, r, 1))
		if used, budget := r.Registry().Head().Footprint(), r.MemoryBudget(); used < budget*195/100 {
			t.Errorf("topics are rejected at %d bytes of a budget of %d", used/2, budget)
		}
		checkWithinBudget(t, r, 202)
	})
}

// A topic that was rejected during an outage is listed afterwards, and the finding stays until then.
func TestRejectedNsqdRegistersAgain(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		all := w.startWithLittleMemory()
		r := all[0]
		nsqd := w.StartNsqd(w.AddMachine("n1"), w.daemon(r).TCPAddress())
		w.stop(all[1], all[2])
		time.Sleep(5 * time.Second)
		runaway := cluster.MustOpenSession(t, r, 1)
		flood(t, runaway, "alone-")
		cluster.EndSession(runaway)
		nsqd.Create("orders", "billing")
		producer := fsm.ProducerKey{Address: "n1", Port: 4150}
		isListed := func() bool { return r.Registry().State().Holds("orders", producer) }
		time.Sleep(2 * time.Second)

		w.startAgain(all[1])
		for began := time.Now(); !isListed(); time.Sleep(500 * time.Millisecond) {
			reported := slices.ContainsFunc(r.Status(t.Context()).Findings, func(f api.Finding) bool {
				return f.Kind == diag.MemoryLimit && f.Severity == api.Problem
			})
			if !isListed() && (!reported || time.Since(began) > time.Minute) {
				t.Fatalf("the topic is hidden after %s; reported: %t", time.Since(began), reported)
			}
		}
		awaitMemoryFinding(t, r, 1, "")
	})
}

// Replicas that cannot commit leave room for what the others accept meanwhile.
func TestMemoryLimitWithoutQuorum(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		all := w.startWithLittleMemory()
		w.stop(all[1], all[2])
		time.Sleep(5 * time.Second)
		r := all[0]
		accepted := flood(t, cluster.MustOpenSession(t, r, 1), "alone-")
		awaitMemoryFinding(t, r, 1, api.Problem)
		w.startAgain(all[1])
		eventually.True(t, time.Minute, "the topics are committed", func() error {
			if n := r.Registry().Head().Counts().Topics; n != accepted || n == 0 {
				return fmt.Errorf("%d of %d", n, accepted)
			}
			return nil
		})
		checkWithinBudget(t, r, 45)
	})
}

// A full replica that restarts without a quorum accepts its nsqds' topics again, but hardly any others.
func TestMemoryLimitAfterARestart(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		all := w.startWithLittleMemory()
		accepted := fillMemory(t, all[0], cluster.MustOpenSession(t, all[0], 1))
		time.Sleep(time.Second)
		w.stop(all...)
		r := w.startAgain(all[0])
		s := cluster.MustOpenSession(t, r, 1)
		total := 0
		for prefix, n := range accepted {
			for i := range n {
				cluster.MustRegister(t, s, fmt.Sprint(prefix, i), "c")
			}
			total += n
		}
		if more := flood(t, s, "more-"); more > total/10 {
			t.Errorf("accepted %d topics on top of %d", more, total)
		}
	})
}
