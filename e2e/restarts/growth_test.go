package restarts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestGrowth uses lookupctl to grow a cluster from one replica to five and shrink it to three,
// while clients register. No lookup may miss a producer, and no acknowledged topic may be lost.
func TestGrowth(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	var all []*harness.Replica
	for i := range 5 {
		args := []string{"-replica-grace", "10s", "-isolation-timeout", "5s"}
		if i > 0 {
			args = append(args, "-bootstrap-expect", "0")
		}
		r := harness.NewReplica(t, fmt.Sprintf("r%d", i+1), args...)
		r.Launch(t)
		all = append(all, r)
	}
	c := &harness.Cluster{Replicas: all[:1]}
	c.WaitForLeader(t)
	var addresses []string
	for _, r := range all[:3] {
		addresses = append(addresses, r.Lookupd.TCP)
	}
	w := &harness.Deployment{Cluster: c}
	for i := range 6 {
		w.Nsqds = append(w.Nsqds,
			harness.StartFakeNsqd(t, fmt.Sprintf("nsqd-%d", i), slices.Concat(addresses[:1+i%3], addresses[:1]),
				"kept c", fmt.Sprintf("own-%d", i)))
	}
	w.WaitRecovered(t)
	var producers []string
	for _, client := range w.Nsqds {
		producers = append(producers, client.Key())
	}
	watched := &harness.Deployment{Cluster: &harness.Cluster{Replicas: all[:3]}}
	stop := watched.WatchLookups(t, "kept", producers...)
	grow := startTopicCreator(t, all[0])
	for n := 1; n < 5; n++ {
		harness.Eventually(t, harness.Timeout, func() error { return all[n].Get("/ping", nil) })
		all[n].Lookupctl(t, "join", all[0].Gossip)
		c.Replicas = all[:n+1]
		w.WaitForVoters(t, n+1)
	}
	for n := 4; n >= 3; n-- {
		all[n].Lookupctl(t, "leave")
		all[n].Unreachable = true
		c.Replicas = all[:n]
		w.WaitForVoters(t, n)
	}
	grow.stop()
	stop()
	w.WaitRecovered(t)
	for _, topic := range grow.created {
		if err := w.CheckAll(func(l *harness.Lookupd) error { return l.HasTopic(topic) }); err != nil {
			t.Error(err)
		}
	}
	t.Logf("%d topics were created meanwhile", len(grow.created))
	// A replica that has left can rejoin.
	all[4].Lookupctl(t, "join", all[1].Gossip)
	all[4].Unreachable = false
	c.Replicas = []*harness.Replica{all[0], all[1], all[2], all[4]}
	w.WaitForVoters(t, 4)
	w.WaitConverged(t)
}

// topicCreator keeps creating topics at one replica, and records the acknowledged ones.
type topicCreator struct {
	created []string
	stop    func()
}

func startTopicCreator(t *testing.T, at *harness.Replica) *topicCreator {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	s := &topicCreator{}
	s.stop = func() { cancel(); <-done }
	t.Cleanup(s.stop)
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			topic := fmt.Sprintf("grown-%d", i)
			if err := at.Post("/topic/create?topic=" + topic); err == nil {
				s.created = append(s.created, topic)
			} else if !errors.Is(err, context.Canceled) {
				t.Logf("create %s: %v", topic, err) // the topic may or may not exist
			}
			harness.Sleep(ctx, 20*time.Millisecond)
		}
	}()
	return s
}
