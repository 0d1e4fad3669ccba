package environments

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// stepTimeout is enough for one step of a test on a busy machine.
const stepTimeout = 60 * time.Second

// TestFormBehindNAT checks that three new replicas behind NATs find each other by hostname alone.
func TestFormBehindNAT(t *testing.T) {
	f := harness.NewFleet(t, 3)
	if err := errors.Join(f.Translate(), f.Form(t.Context())); err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Until(t.Context(), stepTimeout, func() error { return commits(t.Context(), f) }); err != nil {
		t.Fatal(err)
	}
}

// TestGivenHostnameIsLoopback checks that a hostname works as -broadcast-address on machines that
// resolve their own name to 127.0.1.1, as Debian does.
func TestGivenHostnameIsLoopback(t *testing.T) {
	f := harness.NewFleet(t, 3)
	for _, r := range f.Replicas {
		hosts := "127.0.0.1 localhost\n127.0.1.1 " + r.Name() + "\n"
		for _, other := range f.Others(r) {
			hosts += other.IP + " " + other.Name() + "\n"
		}
		if err := errors.Join(r.SetHosts(hosts),
			r.StartAs(f.Programs().Raftlookupd, "-broadcast-address", r.Name())); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := fleet.Until(t.Context(), stepTimeout, func() error { return commits(t.Context(), f) }); err != nil {
		t.Fatal(err)
	}
	for _, r := range f.Replicas {
		if s, err := r.Status(t.Context()); err != nil || s.Addresses.Cluster != r.Name()+":4162" ||
			s.Addresses.Gossip != r.IP+":4163" {
			t.Errorf("%s announces %+v (%v)", r.Name(), s.Addresses, err)
		}
	}
}

// TestUpgradeBehindNAT does a rolling upgrade from release 0.2.0 while nsqds register topics. Each
// replica is behind a 1:1 NAT and joins the others by hostname, which 0.2.0 advertises only when
// given flags.
func TestUpgradeBehindNAT(t *testing.T) {
	f := harness.NewFleet(t, 3)
	program := harness.Release(t, harness.SecondRelease)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(f.Translate())
	ctx := t.Context()
	for _, r := range f.Replicas {
		must(r.StartAs(program, "-cluster-advertise-address", r.Name()+":4162", "-gossip-advertise-address",
			r.Name()+":4163"))
	}
	together := func(when string) {
		t.Helper()
		if _, err := fleet.Until(ctx, stepTimeout, func() error { return commits(ctx, f) }); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
	}
	together("before the upgrade")
	watch := f.Watch(ctx)
	for range 2 {
		_, err := f.AddNsqd(ctx, f.Replicas...)
		must(err)
	}
	must(watch.Expect(ctx, f.Nsqds...))
	topics := register(t, f)
	for _, r := range f.Replicas {
		_, err := r.Process.Stop(ctx)
		must(err)
		must(r.Start())
		together("after the upgrade of " + r.Name())
		s, err := r.Status(ctx)
		if must(err); s.Addresses.Cluster != r.Name()+":4162" {
			t.Errorf("%s announces %s", r.Name(), s.Addresses.Cluster)
		}
	}
	for _, topic := range topics() {
		_, err := fleet.Until(ctx, stepTimeout, func() error { return listed(ctx, f, topic) })
		must(err)
	}
	if seen := watch.Stop(); seen.Polls == 0 || len(seen.Absences) > 0 {
		t.Errorf("%d responses; absences: %v", seen.Polls, seen.Absences)
	}
}

// commits checks that all replicas are voters, agree on a leader, and can commit a change.
func commits(ctx context.Context, f *fleet.Fleet) error {
	if _, err := f.Leader(ctx); err != nil {
		return err
	}
	err := f.AllVote(ctx)
	for _, r := range f.Replicas {
		err = errors.Join(err, r.Create(ctx, "by-"+r.Name()))
	}
	return err
}

// listed checks that every replica lists one producer of topic.
func listed(ctx context.Context, f *fleet.Fleet, topic string) error {
	for _, r := range f.Replicas {
		if n, err := r.Producers(ctx, topic); err != nil || n != 1 {
			return fmt.Errorf("%s lists %d nsqds for %s: %w", r.Name(), n, topic, err)
		}
	}
	return nil
}

// register makes the nsqds create topics until end is called, which returns their names.
func register(t *testing.T, f *fleet.Fleet) (end func() []string) {
	ctx, cancel := context.WithCancel(t.Context())
	var topics []string
	var working sync.WaitGroup
	working.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			topic := fmt.Sprint("made-", i)
			if err := f.Nsqds[i%len(f.Nsqds)].Create(ctx, topic); err == nil {
				topics = append(topics, topic)
			}
			_ = fleet.Hold(ctx, 100*time.Millisecond)
		}
	})
	t.Cleanup(func() { cancel(); working.Wait() })
	return func() []string {
		cancel()
		working.Wait()
		return topics
	}
}
