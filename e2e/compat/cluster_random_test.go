package compat

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestClusterRandomHistory plays random histories in which each connection and request goes to a
// random one of three replicas. Every replica must list the same as a single nsqlookupd.
func TestClusterRandomHistory(t *testing.T) {
	t.Parallel()
	seeds := []uint64{11}
	if s, ok := harness.EnvNumber(t, "E2E_SEED"); ok {
		seeds = []uint64{s}
	}
	steps := uint64(150)
	if n, ok := harness.EnvNumber(t, "E2E_STEPS"); ok {
		steps = n
	}
	args := []string{"-log-level", "error", "-tombstone-lifetime", "1h", "-inactive-producer-timeout", "1h"}
	// nsqlookupd keeps the ephemeral names of disconnected nsqds, so the cluster must not expire
	// them.
	c := harness.NewCluster(t, 3, append([]string{"-replica-grace", "1h"}, args...)...)
	oracle := harness.StartNsqlookupd(t, args...)
	for _, seed := range seeds {
		ok := t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			s := &clusterPlayer{c, newPlayer(twins{oracle, c.Replicas[0].Lookupd}), rand.New(rand.NewPCG(seed, 1))}
			if done, err := s.play(newGenerator(seed).history(int(steps))); err != nil {
				t.Errorf("%v\nafter\n%s", err, strings.Join(done, "\n"))
			}
		})
		if !ok {
			return
		}
	}
}

// clusterPlayer plays a history against a cluster, choosing a replica for each step.
type clusterPlayer struct {
	c *harness.Cluster
	*player
	*rand.Rand
}

// play returns the steps that it has executed, each annotated with its replica.
func (s *clusterPlayer) play(history []string) (done []string, err error) {
	// Compare every replica after this many steps, and a random one otherwise.
	const all = 10
	for i, line := range history {
		// Wait for the previous change, or a lagging replica could reorder it with this one.
		if err := harness.Poll(harness.Timeout, s.caughtUp); err != nil {
			return done, err
		}
		at := s.choose()
		done = append(done, line+"   # "+at)
		err := s.step(line)
		if deletedElsewhere(line, err) {
			err = nil
		}
		if err == nil && i%all == 0 {
			err = s.compareAll()
		} else if err == nil {
			err = errors.Join(harness.Poll(harness.Timeout, s.caughtUp), s.compareOne())
		}
		if err != nil {
			return done, errors.Join(err, s.finish())
		}
	}
	if err := s.compareAll(); err != nil {
		return done, errors.Join(err, s.finish())
	}
	return done, s.finish()
}

// deletedElsewhere reports whether the responses differ only because the channel was just deleted
// through another replica. A single nsqlookupd returns 404 for the second delete. With several
// nsqlookupds each returns 200, and replicas behave like those.
func deletedElsewhere(line string, err error) bool {
	var d *difference
	return errors.As(err, &d) && strings.HasPrefix(line, "POST /channel/delete?") &&
		strings.HasPrefix(d.nsqlookupd, "404") && strings.HasPrefix(d.raftlookupd, "200")
}

func (s *clusterPlayer) caughtUp() error {
	_, err := s.c.CaughtUp()
	return err
}

// choose picks the replica for the next step and returns its name.
func (s *clusterPlayer) choose() string {
	r := s.c.Replicas[s.IntN(len(s.c.Replicas))]
	s.ours = r.Lookupd
	return r.Name
}

func (s *clusterPlayer) compareOne() error {
	at := s.choose()
	if err := s.listings(names...); err != nil {
		return fmt.Errorf("at %s: %w", at, err)
	}
	return nil
}

func (s *clusterPlayer) compareAll() error {
	if err := harness.Poll(harness.ClusterTimeout, s.c.Converged); err != nil {
		return err
	}
	for _, r := range s.c.Replicas {
		s.ours = r.Lookupd
		if err := s.listings(names...); err != nil {
			return fmt.Errorf("at %s: %w", r.Name, err)
		}
	}
	return nil
}
