package parity

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const (
	// lag is how long the replicas may trail the nsqlookupds. It allows for a busy machine, and is well
	// below the grace period and the 30 s after which an nsqd repairs its registrations by itself.
	lag = 10 * time.Second

	defaultGrace     = time.Minute
	defaultIsolation = 30 * time.Second

	// events is a topic that the nsqds have from the start, and late is one that they create during an event.
	events = "events"
	late   = "late"
)

// pair is two sites: one with nsqlookupds, and one with replicas in the recommended deployment.
type pair struct {
	t           *testing.T
	stock, ours *site
}

// newPair starts both sites with two running nsqds each, and prepares as many spare ones as requested.
func newPair(t *testing.T, topics []string, spareNsqds int, flags ...string) *pair {
	t.Helper()
	f := harness.NewFleet(t, 3, flags...)
	var nsqlookupds []*fleet.Replica
	for i := range f.Replicas {
		l, err := f.Stock(fmt.Sprint("stock", i+1))
		must(t, err)
		must(t, l.Start())
		nsqlookupds = append(nsqlookupds, l)
	}
	must(t, f.Form(t.Context()))
	awaitFormed(t, f)
	p := &pair{
		t:     t,
		stock: newSite("stock", f, nsqlookupds, topics),
		ours:  newSite("ours", f, f.Replicas, topics),
	}
	p.both(func(ctx context.Context, s *site) error {
		if err := s.populate(ctx, 2+spareNsqds); err != nil {
			return err
		}
		return errors.Join(s.startNsqd(ctx, 0), s.startNsqd(ctx, 1), s.publish(ctx, events))
	})
	p.settle("at the start")
	return p
}

// awaitFormed waits until the cluster is able to keep the nsqds of a lost replica.
func awaitFormed(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	must(t, await(t.Context(), stepTimeout, func() error {
		return errors.Join(f.AllVote(t.Context()), f.FormatActive(t.Context()))
	}))
}

// both applies an event to both sites at the same time.
func (p *pair) both(event func(context.Context, *site) error) {
	p.t.Helper()
	var errs [2]error
	var wg sync.WaitGroup
	for i, s := range []*site{p.stock, p.ours} {
		wg.Go(func() { errs[i] = event(p.t.Context(), s) })
	}
	wg.Wait()
	must(p.t, errors.Join(errs[:]...))
}

func (p *pair) publish(topic string) {
	p.t.Helper()
	p.both(func(ctx context.Context, s *site) error { return s.publish(ctx, topic) })
}

// powerOff takes the same machines down at both sites, and returns a function that brings them back.
func (p *pair) powerOff(machines ...int) (powerOn func()) {
	p.t.Helper()
	var undo []func() error
	for _, s := range []*site{p.stock, p.ours} {
		for _, i := range machines {
			on, err := s.powerOff(i)
			must(p.t, err)
			undo = append(undo, on)
		}
	}
	return func() {
		p.t.Helper()
		for _, on := range undo {
			must(p.t, on())
		}
	}
}

// noWorse returns an error if a replica lists less, or keeps more leftovers, than its counterpart.
func (p *pair) noWorse() error {
	for i, l := range p.stock.lookupds {
		if !running(l.Process) {
			continue
		}
		stock, stockErr := p.stock.listing(p.t.Context(), i)
		ours, oursErr := p.ours.listing(p.t.Context(), i)
		if err := errors.Join(stockErr, oursErr); err != nil {
			return err
		}
		missing, extra := without(stock.listed, ours.listed), without(ours.leftovers, stock.leftovers)
		if len(missing)+len(extra) > 0 {
			return fmt.Errorf("unlike %s, %s lacks %q and keeps %q",
				l.Name(), p.ours.lookupds[i].Name(), missing, extra)
		}
	}
	return nil
}

// compare fails the test unless the replicas are at least as good as the nsqlookupds within the limit.
func (p *pair) compare(when string, limit time.Duration) {
	p.t.Helper()
	if err := await(p.t.Context(), limit, p.noWorse); err != nil {
		p.t.Fatalf("%s: %v", when, err)
	}
}

// settle waits until the nsqlookupds list every running nsqd, and then compares.
func (p *pair) settle(when string) {
	p.t.Helper()
	must(p.t, p.stock.awaitRegistrations(p.t.Context()))
	p.compare(when, lag)
}

// compareDelivery requires that our site delivers every message, which no other site can beat, and
// logs how the nsqlookupds did.
func (p *pair) compareDelivery() {
	p.t.Helper()
	must(p.t, p.ours.awaitDelivery(p.t.Context(), stepTimeout))
	if err := p.stock.awaitDelivery(p.t.Context(), lag); err != nil {
		p.t.Log(err)
	}
}

// replaceNsqd starts a spare nsqd and stops a running one, with messages at both.
func (p *pair) replaceNsqd(old, spare int) {
	p.t.Helper()
	p.both(func(ctx context.Context, s *site) error {
		return errors.Join(s.startNsqd(ctx, spare), s.publish(ctx, events), s.stopNsqd(ctx, old))
	})
}

// TestSideBySide takes three nsqlookupds and three replicas through the same events.
func TestSideBySide(t *testing.T) {
	t.Parallel()
	t.Run("leader down", func(t *testing.T) { testOneDown(t, 0) })
	t.Run("follower down", func(t *testing.T) {
		harness.Long(t)
		testOneDown(t, 1)
	})
	t.Run("two down", testTwoDown)
	t.Run("rolling restart", testRollingRestart)
	t.Run("full restart", testFullRestart)
	t.Run("nsqd churn", testChurn)
	t.Run("delete and restore", testDeleteAndRestore)
	t.Run("delete and restart", testDeleteAndRestart)
	t.Run("nsqd stops without quorum", testNsqdStopsWithoutQuorum)
	t.Run("one of three returns", testOneOfThreeReturns)
}

func testOneDown(t *testing.T, machine int) {
	p := newPair(t, []string{events, late}, 1)
	must(t, p.ours.fleet.Lead(t.Context(), p.ours.lookupds[0]))
	powerOn := p.powerOff(machine)
	p.publish(late)
	p.settle("with one machine down")
	p.replaceNsqd(0, 2)
	p.settle("after an nsqd was replaced")
	p.compareDelivery()
	powerOn()
	p.settle("when the machine is back")
}

func testTwoDown(t *testing.T) {
	p := newPair(t, []string{events, late}, 1)
	powerOn := p.powerOff(0, 1)
	isolated := time.Now().Add(defaultIsolation + 2*time.Second)
	p.publish(late)
	p.settle("with two machines down")
	p.compareDelivery()

	// With a partial view, the last replica would disconnect its nsqds from here on.
	must(t, fleet.Hold(t.Context(), time.Until(isolated)))
	p.both(func(ctx context.Context, s *site) error {
		return errors.Join(s.startNsqd(ctx, 2), s.publish(ctx, events))
	})
	p.settle("after the isolation timeout")
	p.compareDelivery()
	powerOn()
	p.settle("when the machines are back")
}

func testRollingRestart(t *testing.T) {
	topics := []string{events, "while-0", "while-1", "while-2"}
	p := newPair(t, topics, 0)
	for i := range p.ours.lookupds {
		p.both(func(ctx context.Context, s *site) error {
			return errors.Join(s.stopLookupd(ctx, i), s.publish(ctx, topics[i+1]), s.publish(ctx, events))
		})
		p.compare("while a lookupd is stopped", lag)
		p.both(func(ctx context.Context, s *site) error {
			return errors.Join(s.lookupds[i].Start(), s.awaitLookupd(ctx, i))
		})
		p.compare("after a lookupd restarted", lag)
	}
	p.settle("after the rolling restart")
	p.compareDelivery()
	must(t, p.ours.awaitNoFindings(t.Context()))
}

func testFullRestart(t *testing.T) {
	p := newPair(t, []string{events, late}, 0)
	p.both(func(ctx context.Context, s *site) error {
		var errs []error
		for _, l := range s.lookupds {
			l.Process.Kill()
		}
		errs = append(errs, s.publish(ctx, events))
		for _, l := range s.lookupds {
			errs = append(errs, l.Start())
		}
		for i := range s.lookupds {
			errs = append(errs, s.awaitLookupd(ctx, i))
		}
		return errors.Join(errs...)
	})
	p.compare("right after the restart", lag)
	p.publish(late)
	p.settle("after the restart")
	p.compareDelivery()
}

func testChurn(t *testing.T) {
	const churned = 4
	grace := defaultGrace
	if os.Getenv("E2E_LONG") != "1" {
		grace = 15 * time.Second
	}
	p := newPair(t, []string{events}, churned,
		"-replica-grace="+grace.String(), "-isolation-timeout="+(grace/2).String())
	for i := 2; i < 2+churned; i++ {
		p.both(func(ctx context.Context, s *site) error {
			return errors.Join(
				s.startNsqd(ctx, i),
				s.publish(ctx, events),
				s.nsqds[i].Post(ctx, fmt.Sprintf("/channel/create?topic=%s&channel=tail%d%%23ephemeral", events, i)),
				s.nsqds[i].Create(ctx, fmt.Sprintf("replies%d#ephemeral", i)))
		})
	}
	p.settle("with the new nsqds")
	p.compareDelivery()
	p.both(func(ctx context.Context, s *site) error {
		s.nsqds[2].Process.Kill()
		s.nsqds[3].Process.Kill()
		return errors.Join(s.stopNsqd(ctx, 4), s.stopNsqd(ctx, 5))
	})
	p.settle("after the nsqds are gone")

	// Restarting is how operators make nsqlookupd forget. The replicas must get there unattended.
	must(t, p.stock.restartLookupds(t.Context()))
	p.compare("after the nsqlookupds were cleaned up", grace+2*lag)
}

// deleteLiveTopic deletes a topic at the lookupds while nsqds hold it.
func (p *pair) deleteLiveTopic() {
	p.t.Helper()
	p.compareDelivery()
	p.both(func(ctx context.Context, s *site) error { return s.administer(ctx, "/topic/delete?topic="+events) })
	p.publish(events)
	p.compare("after the delete", lag)
}

func testDeleteAndRestore(t *testing.T) {
	p := newPair(t, []string{events, late}, 0)
	backup := filepath.Join(t.TempDir(), "registry.snap")
	_, err := p.ours.lookupds[0].Lookupctl(t.Context(), "snapshot", "save", backup)
	must(t, err)
	p.deleteLiveTopic()

	// nsqlookupd has no restore. Restarting it makes the nsqds register again.
	must(t, p.stock.restartLookupds(t.Context()))
	_, err = p.ours.lookupds[0].Lookupctl(t.Context(), "snapshot", "restore", backup)
	must(t, err)
	p.settle("after the restore")
	p.publish(late)
	p.compareDelivery()
}

func testDeleteAndRestart(t *testing.T) {
	harness.Long(t)
	p := newPair(t, []string{events}, 0)
	p.deleteLiveTopic()
	p.both(func(ctx context.Context, s *site) error { return s.restartLookupds(ctx) })
	// Each side's nsqds reconnect at their own second PING, so the two may be a PING apart.
	must(t, p.stock.awaitRegistrations(t.Context()))
	p.compare("after the restart", 15*time.Second+lag)
	p.compareDelivery()
}

// A replica with a complete view needs no majority to unlist an nsqd that has stopped.
func testNsqdStopsWithoutQuorum(t *testing.T) {
	harness.Long(t)
	p := newPair(t, []string{events}, 1)
	powerOn := p.powerOff(0, 1)
	p.replaceNsqd(0, 2)
	p.compareDelivery()
	p.compare("without a majority", defaultGrace+2*lag)
	powerOn()
	p.compare("when the majority is back", defaultGrace+2*lag)
}

// A replica that starts without a majority serves the nsqds that return to it, as an nsqlookupd does.
func testOneOfThreeReturns(t *testing.T) {
	harness.Long(t)
	p := newPair(t, []string{events, late}, 0)
	p.compareDelivery()
	second, last := p.powerOff(1), p.powerOff(2)
	p.powerOff(0)
	last()
	must(t, p.stock.awaitRegistrations(t.Context()))
	// The two sides' nsqds may reconnect a PING apart.
	p.compare("with one machine back", 15*time.Second+lag)
	second()
	p.settle("with two machines back")
	p.publish(late)
	p.compareDelivery()
}
