package compat

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// TestRandomHistory plays random histories, and compares all answers and, after every step, all listings. E2E_SEED
// selects one seed, E2E_STEPS sets the length.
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
	// No tombstone may end, and no producer become inactive, in the middle of a history.
	w := startTwins(t, "-log-level", "error", "-tombstone-lifetime", "1h", "-inactive-producer-timeout", "1h")
	for _, seed := range seeds {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			playRandom(t, w, newWriter(seed).history(int(steps)))
		})
	}
}

// shrinkFor limits how long the test shortens a failing history.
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

// play returns the index of the failed step, and its error. It leaves the registries empty.
func play(w twins, history []string) (at int, err error) {
	return playListing(w, history, func(int) bool { return true })
}

// playListing compares all listings after each step that after selects.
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

// shrinker shortens a failing history. It compares the listings only at the end, because that is faster.
type shrinker struct {
	twins
	history  []string
	last     error // the difference at the end of the history
	deadline time.Time
}

// shrink removes connections, and then ever smaller groups of steps, as long as the history still shows a difference.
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

// try keeps the shorter history if that one fails too.
func (s *shrinker) try(shorter []string) bool {
	if time.Now().After(s.deadline) {
		return false
	}
	at, err := playListing(s.twins, shorter, func(at int) bool { return at == len(shorter)-1 })
	if d := new(difference); !errors.As(err, &d) || errors.Is(err, errBadStep) {
		return false
	}
	s.history, s.last = shorter[:at+1], err
	return true
}
