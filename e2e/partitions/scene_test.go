package partitions

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// busy is added to each promised time, because other tests share the machine. The table shows the
// measured times.
const busy = time.Second

// scene is a fleet and its watcher, bound to one test.
type scene struct {
	*testing.T
	*fleet.Fleet
	ctx   context.Context
	watch *fleet.Watcher
}

// newScene forms a cluster and starts a watcher. It marks the test as parallel.
func newScene(t *testing.T, replicas int, args ...string) *scene {
	t.Helper()
	s := &scene{T: t, Fleet: harness.NewFleet(t, replicas, args...), ctx: t.Context()}
	s.must(s.Form(s.ctx))
	_, err := fleet.Until(s.ctx, recoveryTimeout, func() error { return s.FormatActive(s.ctx) })
	s.must(err)
	s.watch = s.Watch(s.ctx)
	return s
}

func (s *scene) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *scene) hold(d time.Duration) {
	s.Helper()
	s.must(fleet.Hold(s.ctx, d))
}

// nsqds starts n nsqds that connect to the given replicas. From then on the watcher expects every
// replica to list them.
func (s *scene) nsqds(n int, know ...*fleet.Replica) []*fleet.Nsqd {
	s.Helper()
	var all []*fleet.Nsqd
	for range n {
		one, err := s.AddNsqd(s.ctx, know...)
		s.must(err)
		all = append(all, one)
	}
	s.must(s.watch.Expect(s.ctx, all...))
	return all
}

// cut cuts links, and returns a function that heals them.
func (s *scene) cut(links netlab.Links) (heal func()) {
	s.Helper()
	h, err := s.Lab.Cut(links)
	s.must(err)
	return func() { s.Helper(); s.must(h()) }
}

func (s *scene) pause(replicas ...*fleet.Replica) {
	s.Helper()
	for _, r := range replicas {
		s.must(r.Process.Pause())
	}
}

func (s *scene) resume(replicas ...*fleet.Replica) {
	s.Helper()
	for _, r := range replicas {
		s.must(r.Process.Resume())
	}
}

// row adds a measurement to the table.
func (s *scene) row(what, format string, args ...any) {
	measured := fmt.Sprintf(format, args...)
	s.Logf("%s: %s", what, measured)
	allRows.add(s.Name(), what, measured)
}

// noneMissing stops the watcher, and fails the test if a running nsqd was ever unlisted.
func (s *scene) noneMissing() {
	s.Helper()
	saw := s.watch.Stop()
	s.row("longest time a live nsqd was missing", "%s (%d of %d nsqds, %d responses)",
		seconds(saw.Longest()), saw.Missing(), len(s.Nsqds), saw.Polls)
	for i, a := range saw.Absences {
		if i == 4 {
			s.Logf("… and %d more", len(saw.Absences)-i)
			break
		}
		s.Log(a)
	}
	if len(saw.Absences) > 0 {
		s.Errorf("%d of %d live nsqds were missing, for up to %s", saw.Missing(), len(s.Nsqds), seconds(saw.Longest()))
	}
	if saw.Polls == 0 {
		s.Error("the watcher received no response")
	}
}

// within records how long it takes until check returns nil. The test fails if that exceeds promised
// plus busy. The wait is abandoned after timeout.
func (s *scene) within(what string, promised, timeout time.Duration, check func() error) {
	s.Helper()
	took, err := fleet.Until(s.ctx, timeout, check)
	switch {
	case err != nil:
		s.row(what, "not within %s", seconds(took))
		s.Errorf("%s: %v", what, err)
	case took > promised+busy:
		s.row(what, "%s", seconds(took))
		s.Errorf("%s: %s, promised within %s", what, seconds(took), seconds(promised))
	default:
		s.row(what, "%s", seconds(took))
	}
}

// commits checks that each of the replicas can commit a new topic and serve a linearizable read of
// it.
func (s *scene) commits(replicas ...*fleet.Replica) error {
	errs := make([]error, len(replicas))
	var all sync.WaitGroup
	for i, r := range replicas {
		all.Go(func() {
			topic := fmt.Sprintf("made-at-%s-%d", r.Name(), time.Now().UnixNano())
			if errs[i] = r.Create(s.ctx, topic); errs[i] == nil {
				errs[i] = r.ReadLinearizably(s.ctx, topic)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// isolated checks that r reports that it is not ready.
func (s *scene) isolated(r *fleet.Replica) error {
	a, err := r.Get(s.ctx, "/readyz")
	if err == nil && a.Status != http.StatusServiceUnavailable {
		err = fmt.Errorf("/readyz of %s: %d", r.Name(), a.Status)
	}
	return err
}
