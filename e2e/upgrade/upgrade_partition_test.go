package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// partitionTimeout bounds each wait of TestUpgradeDuringPartition. An nsqd needs up to two PINGs,
// 30 s, to reconnect to a restarted replica.
const partitionTimeout = time.Minute

// TestUpgradeDuringPartition upgrades the recommended deployment from the last release and rolls it
// back, each time with one replica cut off from the others. That replica rejoins a majority of the
// other version, is cut off again, and is replaced while it is alone. No lookup may miss a running
// nsqd, no message or acknowledged change may be lost, and the replicas must agree after each heal.
func TestUpgradeDuringPartition(t *testing.T) {
	harness.Long(t)
	f := harness.NewFleet(t, 3, "-without-quorum", "overlay")
	older, current := harness.BuildLastRelease(t), harness.Programs.Raftlookupd
	s := startSite(t, f, older)
	s.replaceAround(f.Replicas[2], current)
	s.replaceAround(f.Replicas[0], older)
	s.finish()
}

// site is a fleet under traffic, in which every nsqd connects to every replica.
type site struct {
	*fleet.Fleet
	t        *testing.T
	watcher  *fleet.Watcher
	consumer *fleet.Consumer
	ledger   *harness.Ledger
	// checks counts the calls of checkDiscovery, to give each a new topic.
	checks int
	// stopTraffic must have returned before published is read.
	stopTraffic func()
	published   []string
}

// startSite forms a cluster of the given binary, and starts two nsqds, a consumer and the traffic.
func startSite(t *testing.T, f *fleet.Fleet, program string) *site {
	t.Helper()
	s := &site{Fleet: f, t: t, ledger: harness.NewLedger()}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	s.stopTraffic = func() { cancel(); clients.Wait() }
	t.Cleanup(s.stopTraffic)

	for _, r := range f.Replicas {
		r.Program = program
	}
	s.must(f.Form(ctx))
	s.await("the newest log format is active", f.FormatActive)
	for range 2 {
		_, err := f.AddNsqd(ctx, f.Replicas...)
		s.must(err)
	}
	var err error
	s.consumer, err = f.AddConsumer(fleet.Common, "archive")
	s.must(err)
	s.watcher = f.Watch(t.Context())
	s.must(s.watcher.Expect(ctx, f.Nsqds...))
	clients.Go(func() { s.publish(ctx) })
	clients.Go(func() { s.edit(ctx) })
	return s
}

// publish makes the nsqds take messages and register new topics until ctx is canceled.
func (s *site) publish(ctx context.Context) {
	for i := 0; fleet.Hold(ctx, 10*changeEvery) == nil; i++ {
		n := s.Nsqds[i%len(s.Nsqds)]
		message, topic := fmt.Sprint("message-", i), fmt.Sprint("traffic-", i)
		s.ledger.Attempted(topic)
		if err := errors.Join(n.Publish(ctx, fleet.Common, message), n.Create(ctx, topic)); err != nil {
			if ctx.Err() == nil {
				s.t.Error(err)
			}
			return
		}
		s.published = append(s.published, message)
		s.ledger.Acknowledged(topic)
	}
}

// edit creates topics at each replica in turn, and deletes every other one, until ctx is canceled.
func (s *site) edit(ctx context.Context) {
	for i := 0; fleet.Hold(ctx, changeEvery) == nil; i++ {
		r, topic := s.Replicas[i%len(s.Replicas)], fmt.Sprint("traffic-edited-", i)
		s.ledger.Create(topic, func() error { return r.Create(ctx, topic) })
		if i%2 == 0 {
			s.ledger.Delete(topic, func() error { return r.Post(ctx, "/topic/delete?topic="+topic) })
		}
	}
}

// replaceAround gives all replicas another binary while one of them is partitioned: first the
// majority, and in a second partition that replica itself.
func (s *site) replaceAround(partitioned *fleet.Replica, program string) {
	s.t.Helper()
	majority := s.Others(partitioned)
	for _, group := range [][]*fleet.Replica{majority, {partitioned}} {
		heal, err := s.Lab.Cut(s.Isolate(partitioned))
		s.must(err)
		s.checkDiscovery(partitioned.Name()+" is partitioned", majority)
		for _, r := range group {
			s.replace(r, program)
			s.checkDiscovery(r.Name()+" is replaced", majority)
		}
		s.must(heal())
		s.await("all replicas vote", s.AllVote)
		s.checkDiscovery(partitioned.Name()+" has rejoined", s.Replicas)
		s.await("the fingerprints agree", func(ctx context.Context) error {
			_, err := partitioned.Lookupctl(ctx, "verify")
			return err
		})
	}
}

// replace stops a replica gracefully and starts another binary on its data path.
func (s *site) replace(r *fleet.Replica, program string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), partitionTimeout)
	defer cancel()
	if code, err := r.Process.Stop(ctx); code != 0 || err != nil {
		s.t.Fatalf("stop %s: exit code %d, error %v", r.Name(), code, err)
	}
	r.Program = program
	s.must(r.Start())
}

// checkDiscovery creates a topic on every nsqd. Each committing replica must accept a write, and
// every replica must list all nsqds for that topic.
func (s *site) checkDiscovery(step string, committing []*fleet.Replica) {
	s.t.Helper()
	start := time.Now()
	s.checks++
	topic := fmt.Sprint("check-", s.checks)
	for _, n := range s.Nsqds {
		s.must(n.Create(s.t.Context(), topic))
	}
	for _, r := range committing {
		s.await(step+": "+r.Name()+" commits", func(ctx context.Context) error { return r.Create(ctx, "written") })
	}
	for _, r := range s.Replicas {
		s.await(step+": "+r.Name()+" lists a new topic", func(ctx context.Context) error {
			if n, err := r.Producers(ctx, topic); n != len(s.Nsqds) {
				return errors.Join(err, fmt.Errorf("it lists %d nsqds", n))
			}
			return nil
		})
	}
	s.t.Logf("%s: %v", step, time.Since(start).Round(time.Millisecond))
}

// finish stops the traffic, and checks that no nsqd, topic or message went missing.
func (s *site) finish() {
	s.t.Helper()
	s.stopTraffic()
	for _, r := range s.Replicas {
		s.await(r.Name()+" has the acknowledged changes", func(ctx context.Context) error {
			var body struct{ Topics []string }
			a, err := r.Get(ctx, "/topics")
			if err := errors.Join(err, json.Unmarshal(a.Body, &body)); err != nil {
				return err
			}
			other := func(topic string) bool { return !strings.HasPrefix(topic, "traffic-") }
			return s.ledger.Compare("", slices.DeleteFunc(body.Topics, other))
		})
	}
	s.await("the consumer has every message", func(context.Context) error {
		received, err := s.consumer.Messages()
		for _, message := range s.published {
			if !slices.Contains(received, message) {
				return errors.Join(err, fmt.Errorf("%s is missing", message))
			}
		}
		return err
	})
	saw := s.watcher.Stop()
	for _, absence := range saw.Absences {
		s.t.Error(absence)
	}
	s.t.Logf("%d messages, %d topics, %d lookups", len(s.published), s.ledger.Len(), saw.Polls)
}

func (s *site) await(what string, check func(context.Context) error) {
	s.t.Helper()
	ctx := s.t.Context()
	if _, err := fleet.Until(ctx, partitionTimeout, func() error { return check(ctx) }); err != nil {
		s.t.Fatalf("%s: %v", what, err)
	}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
