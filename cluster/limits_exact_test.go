package cluster

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// admitted calls create n times concurrently, and returns how many calls were within the limits.
func admitted(t *testing.T, n int, create func(i int) error) int {
	t.Helper()
	var accepted atomic.Int64
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			switch err := create(i); {
			case err == nil:
				accepted.Add(1)
			case !errors.Is(err, api.ErrLimit):
				t.Error(err)
			}
		})
	}
	wg.Wait()
	return int(accepted.Load())
}

func TestLimitsHoldAcrossReplicas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.Limits = Limits{Topics: 100, ChannelsPerTopic: 10} })
		c.checkSameState()
		replicas := c.running()
		topics := admitted(t, 900, func(i int) error {
			return replicas[i%3].Change(t.Context(), fsm.CreateTopic(fmt.Sprint("t", i)))
		})
		if topics != 100 {
			t.Fatalf("%d topics were created under a limit of 100", topics)
		}

		// The deletion frees every slot at once, including those that the leader had granted.
		for _, r := range replicas {
			change(t, r, fsm.DeleteTopic(fsm.AllTopics))
		}
		channels := admitted(t, 90, func(i int) error {
			return replicas[i%3].Change(t.Context(), fsm.CreateChannel("shared", fmt.Sprint("c", i)))
		})
		if counts := read(t, c.leader()).Counts(); channels != 10 || counts.Channels != 10 {
			t.Errorf("%d channels were accepted and %d exist under a limit of 10", channels, counts.Channels)
		}
	})
}

// REGISTER is acknowledged before it commits, so one nsqd can outrun the applied state by itself.
func TestLimitsHoldForPipelinedRegistrations(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Limits = Limits{RegisterWindow: 256, Topics: 20}
		r := openReady(t, cfg)
		s := session(t, r, 1)
		accepted := admitted(t, 200, func(i int) error {
			_, err := s.Register(fmt.Sprint("t", i), "")
			return err
		})
		awaitApplied(t, r)
		if exist := read(t, r).Counts().Topics; accepted != 20 || exist != 20 {
			t.Errorf("%d topics were accepted and %d exist under a limit of 20", accepted, exist)
		}
	})
}

func TestRegisteringADeletedTopicAgainNeedsASlot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Limits = Limits{Topics: 1}
		r := openReady(t, cfg)
		s := session(t, r, 1)
		register(t, s, "a", "")
		change(t, r, fsm.DeleteTopic("a"))
		change(t, r, fsm.CreateTopic("b"))
		if _, err := s.Register("a", ""); !errors.Is(err, api.ErrLimit) {
			t.Errorf("a second topic under a limit of 1: %v", err)
		}
	})
}

func TestRegistrationOfTopicAndChannelCountsTwice(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Limits = Limits{Registrations: 3}
		s := session(t, openReady(t, cfg), 1)
		register(t, s, "a", "c")
		if _, err := s.Register("b", "c"); !errors.Is(err, api.ErrLimit) {
			t.Errorf("a fourth registration under a limit of 3: %v", err)
		}
	})
}
