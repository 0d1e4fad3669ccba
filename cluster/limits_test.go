package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

func TestLimits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		for _, c := range []fsm.Change{fsm.CreateTopic("a"), fsm.CreateChannel("b", "one"),
			fsm.CreateChannel("b", "two")} {
			change(t, r, c)
		}
		all := Limits{Topics: 2, ChannelsPerTopic: 2, Registrations: 5}
		for name, c := range map[string]struct {
			limits        Limits
			change        fsm.Change
			registrations int
			want          string // part of the refusal; "" for allowed
		}{
			"no limits":                      {Limits{}, fsm.CreateTopic("new"), 1000, ""},
			"another topic":                  {all, fsm.CreateTopic("new"), 0, "there are 2 topics already"},
			"a topic that exists":            {all, fsm.CreateTopic("a"), 0, ""},
			"another topic with its channel": {all, fsm.CreateChannel("new", "c"), 0, "there are 2 topics already"},
			"another channel": {all, fsm.CreateChannel("b", "three"), 0,
				"topic b has 2 channels already"},
			"another channel of another one": {all, fsm.CreateChannel("a", "one"), 0, ""},
			"a channel that exists":          {all, fsm.Register(0, "b", "one"), 0, ""},
			"an nsqd registers a channel": {all, fsm.Register(0, "b", "three"), 0,
				"topic b has 2 channels already"},
			"an nsqd's last registration":     {all, fsm.Register(0, "a", ""), 5, ""},
			"an nsqd with many registrations": {all, fsm.Register(0, "a", ""), 6, "more than the 5 registrations"},
			"it may always unregister":        {all, fsm.Unregister(0, "a", ""), 0, ""},
			"deleting":                        {all, fsm.DeleteTopic("new"), 0, ""},
		} {
			limiter := limits.New(limits.Config{
				Max:        c.limits.max(),
				Journal:    r.journal,
				Registry:   r.registry,
				Leadership: r.leadership,
			})
			queued, err := limiter.Admit(c.change, c.registrations)
			if err == nil {
				queued(0)
			}
			if c.want == "" && err != nil ||
				c.want != "" && (!errors.Is(err, api.ErrLimit) || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%s: %v, want %q", name, err, c.want)
			}
		}
	})
}

func TestLimitRejectionsAreCounted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		var counted counters.Set
		cfg.Limits = Limits{Topics: 3, Registrations: 2, Counters: &counted}
		r := openReady(t, cfg)
		s := session(t, r, 1)
		register(t, s, "a", "one")
		if _, err := s.Register("b", ""); !errors.Is(err, api.ErrLimit) {
			t.Errorf("a third registration: %v", err)
		}
		if _, err := s.Register("a", "one"); err != nil {
			t.Errorf("a registration that it has: %v", err)
		}
		change(t, r, fsm.CreateTopic("c"))
		change(t, r, fsm.CreateTopic("d"))
		if err := r.Change(t.Context(), fsm.CreateTopic("e")); !errors.Is(err, api.ErrLimit) {
			t.Errorf("a fourth topic: %v", err)
		}
		if all := counted.List(); len(all) != 2 || all[0].Values != [2]string{"http", "max-topics"} ||
			all[1].Values != [2]string{"tcp", "max-registrations-per-nsqd"} || all[0].Count+all[1].Count != 2 {
			t.Errorf("counted %v", all)
		}
	})
}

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
