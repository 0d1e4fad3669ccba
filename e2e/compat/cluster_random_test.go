package compat

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// TestClusterRandomHistory plays random histories whose connections and requests go to any of three replicas. Every
// replica must list what the one nsqlookupd lists.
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
	// nsqlookupd keeps the ephemeral names of disconnected nsqds, so they must not expire here.
	c := harness.NewCluster(t, 3, append([]string{"-replica-grace", "1h"}, args...)...)
	oracle := harness.StartNsqlookupd(t, args...)
	for _, seed := range seeds {
		ok := t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			s := &spread{c, newPlayer(twins{oracle, c.Replicas[0].Lookupd}), rand.New(rand.NewPCG(seed, 1))}
			if done, err := s.play(newWriter(seed).history(int(steps))); err != nil {
				t.Errorf("%v\nafter\n%s", err, strings.Join(done, "\n"))
			}
		})
		if !ok {
			return
		}
	}
}

// spread plays a history, and chooses a replica for each step.
type spread struct {
	c *harness.Cluster
	*player
	*rand.Rand
}

// play returns the steps that it has made, each with its replica.
func (s *spread) play(history []string) (done []string, err error) {
	const all = 10 // after so many steps it asks every replica; otherwise one
	for i, line := range history {
		// A replica that has not applied an earlier change yet would order the two differently.
		if err := harness.Poll(harness.Timeout, s.level); err != nil {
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
			err = errors.Join(harness.Poll(harness.Timeout, s.level), s.compareOne())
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

// deletedElsewhere reports whether the answers differ only because the channel was just deleted at another replica. One
// nsqlookupd answers 404 the second time. Each of several nsqlookupds answers 200, and so does each replica.
func deletedElsewhere(line string, err error) bool {
	var d *difference
	return errors.As(err, &d) && strings.HasPrefix(line, "POST /channel/delete?") &&
		strings.HasPrefix(d.nsqlookupd, "404") && strings.HasPrefix(d.raftlookupd, "200")
}

func (s *spread) level() error {
	_, err := s.c.CaughtUp()
	return err
}

// choose returns the name of the replica for the next step.
func (s *spread) choose() string {
	r := s.c.Replicas[s.IntN(len(s.c.Replicas))]
	s.ours = r.Lookupd
	return r.Name
}

func (s *spread) compareOne() error {
	at := s.choose()
	if err := s.listings(names...); err != nil {
		return fmt.Errorf("at %s: %w", at, err)
	}
	return nil
}

func (s *spread) compareAll() error {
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
