package compat

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestRandomHistory plays random histories, comparing every response and, after each step, all
// listings. E2E_SEED selects one seed and E2E_STEPS sets the length.
func TestRandomHistory(t *testing.T) {
	t.Parallel()
	seeds := []uint64{1, 2, 3}
	if s, ok := harness.EnvNumber(t, "E2E_SEED"); ok {
		seeds = []uint64{s}
	}
	steps := uint64(300)
	if n, ok := harness.EnvNumber(t, "E2E_STEPS"); ok {
		steps = n
	}
	// No tombstone may expire and no producer may become inactive during a history.
	w := startTwins(t, "-log-level", "error", "-tombstone-lifetime", "1h", "-inactive-producer-timeout", "1h")
	for _, seed := range seeds {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			playRandom(t, w, newGenerator(seed).history(int(steps)))
		})
	}
}

// shrinkFor limits the time spent on shrinking a failing history.
const shrinkFor = 30 * time.Second

func playRandom(t *testing.T, w twins, history []string) {
	t.Helper()
	at, err := play(w, history)
	if err == nil {
		return
	}
	s := &shrinker{w, history[:at+1], err, time.Now().Add(shrinkFor)}
	if d := new(difference); errors.As(err, &d) {
		s.shrink()
	}
	t.Errorf("%v\nfound at step %d; this history shows it, as a file for compat/testdata/history:\n%s\nlistings",
		s.last, at+1, strings.Join(s.history, "\n"))
}

// play returns the index and error of the first failing step. It leaves both registries empty.
func play(w twins, history []string) (at int, err error) {
	return playListing(w, history, func(int) bool { return true })
}

// playListing is like play, but compares the listings only after the steps that after selects.
func playListing(w twins, history []string, after func(at int) bool) (at int, err error) {
	p := newPlayer(w)
	for i, line := range history {
		err := p.step(line)
		if after(i) {
			err = errors.Join(err, p.listings(names...))
		}
		if err != nil {
			return i, errors.Join(err, p.finish())
		}
	}
	return len(history) - 1, p.finish()
}

// shrinker reduces a failing history to a short one. For speed, it compares the listings only after
// the last step.
type shrinker struct {
	twins
	history  []string
	last     error // the difference that the history ends in
	deadline time.Time
}

// shrink removes whole connections, and then ever smaller runs of steps, as long as the history
// still shows a difference.
func (s *shrinker) shrink() {
	for i := range producerNames {
		s.try(slices.DeleteFunc(slices.Clone(s.history), func(line string) bool {
			return strings.HasPrefix(line, connName(i)+" ")
		}))
	}
	for size := len(s.history) / 2; size > 0; size /= 2 {
		for from := 0; from+size <= len(s.history); {
			if !s.try(slices.Concat(s.history[:from], s.history[from+size:])) {
				from += size
			}
		}
	}
}

// try adopts the shorter history if it still shows a difference.
func (s *shrinker) try(shorter []string) bool {
	if time.Now().After(s.deadline) {
		return false
	}
	at, err := playListing(s.twins, shorter, func(at int) bool { return at == len(shorter)-1 })
	if d := new(difference); !errors.As(err, &d) || errors.Is(err, errBadStep) {
		return false
	}
	s.history = shorter[:at+1]
	s.last = err
	return true
}
