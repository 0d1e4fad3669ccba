package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// failover measures, on three replicas, how long writes stall when the leader is killed or stopped,
// and how long a registration takes to become visible everywhere.
func (b *bench) failover(ctx context.Context) error {
	s, err := b.raftlookupd(ctx, 3)
	if err != nil {
		return err
	}
	defer s.close()
	for _, part := range []func(context.Context, *system) error{b.visibility, b.killedPlain, b.leadershipTransfer} {
		if err := part(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// addTrials adds a row with the median, 99th percentile and maximum of the trial durations.
func (b *bench) addTrials(name, aim string, took []time.Duration) {
	ours := figure{who: raftlookupd, values: []float64{median(seconds(took))}}
	ours.note = fmt.Sprintf("p99 %s, worst %s of %d", inSeconds.format(percentile(took, 99).Seconds()),
		inSeconds.format(percentile(took, 100).Seconds()), len(took))
	b.add(row{name: name, unit: inSeconds, theirs: figure{who: nsqlookupd}, ours: ours, aim: aim})
}

// changeUntil creates topics at the given lookupd, one after another, until the stop callback
// returns true. The callback receives the start and end time of each committed change.
func changeUntil(ctx context.Context, l *lookupd, name string, stop func(begun, done time.Time) bool) error {
	const every = 2 * time.Millisecond
	n := 0
	return until(ctx, every, waitTimeout, func(ctx context.Context) error {
		n++
		begun := time.Now()
		if err := l.post(ctx, fmt.Sprintf("/topic/create?topic=%s-%d", name, n)); err != nil {
			return err
		}
		if !stop(begun, time.Now()) {
			return fmt.Errorf("still making changes at %s", l.name)
		}
		return nil
	})
}

func (b *bench) killedPlain(ctx context.Context, s *system) error { return b.killed(ctx, s, "") }

// killed measures the time from kill -9 of the leader to the next committed change at another
// replica. The how argument is appended to the row's title.
func (b *bench) killed(ctx context.Context, s *system, how string) error {
	var took []time.Duration
	for n := range b.sizes.trials {
		leader, others, err := s.roles(ctx)
		if err != nil {
			return err
		}
		start := time.Now()
		if err := leader.Cmd.Process.Kill(); err != nil {
			return err
		}
		var end time.Time
		err = changeUntil(ctx, others[n%len(others)], fmt.Sprintf("killed-%d", n), func(_, done time.Time) bool {
			end = done
			return true
		})
		if err != nil {
			return err
		}
		took = append(took, end.Sub(start))
		<-leader.Exited
		if err := restartReplica(ctx, s, leader); err != nil {
			return err
		}
	}
	b.addTrials("failover: kill -9 of the leader until the next committed change at another replica"+how,
		"p50 0.8 s, worst 1.2 s", took)
	return nil
}

func restartReplica(ctx context.Context, s *system, l *lookupd) error {
	if err := l.start(ctx); err != nil {
		return err
	}
	return s.waitConverged(ctx)
}

// leadershipTransfer stops the leader with SIGTERM while a client makes changes at another replica.
func (b *bench) leadershipTransfer(ctx context.Context, s *system) error {
	var took, stalls []time.Duration
	for n := range b.sizes.trials {
		leader, others, err := s.roles(ctx)
		if err != nil {
			return err
		}
		h := &transferTrial{old: leader}
		if err := h.run(ctx, others[n%len(others)], fmt.Sprintf("handed-%d", n)); err != nil {
			return err
		}
		took, stalls = append(took, h.committed.Sub(h.signalled)), append(stalls, h.stall)
		<-leader.Exited
		if code := leader.Cmd.ProcessState.ExitCode(); code != 0 {
			return fmt.Errorf("%s: exit code %d: %s", leader.name, code, leader.Tail(tailLines))
		}
		if err := restartReplica(ctx, s, leader); err != nil {
			return err
		}
	}
	b.addTrials("leadership transfer: SIGTERM to the leader until the new leader's first change", "150 ms", took)
	b.addTrials("leadership transfer: longest time without a committed change", "150 ms", stalls)
	return nil
}

// transferTrial is one trial of leadershipTransfer.
type transferTrial struct {
	old                  *lookupd
	signalled, committed time.Time
	stall                time.Duration
	// lost is when the polled replica first reported that another replica had replaced the old
	// leader.
	lost atomic.Pointer[time.Time]
}

func (h *transferTrial) run(ctx context.Context, at *lookupd, name string) error {
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		h.watch(ctx, at)
	}()
	defer func() {
		cancel()
		<-watched
	}()
	last := time.Now()
	return changeUntil(ctx, at, name, func(begun, done time.Time) bool {
		// Send the signal to the leader after the first change, and measure the gaps between
		// changes from then on.
		if h.signalled.IsZero() {
			h.signalled = time.Now()
			last = h.signalled
			return h.old.Cmd.Process.Signal(syscall.SIGTERM) != nil
		}
		h.stall = max(h.stall, done.Sub(last))
		last = done
		h.committed = done
		lost := h.lost.Load()
		return lost != nil && begun.After(*lost)
	})
}

// watch polls the given replica until it reports a new leader, and records the time.
func (h *transferTrial) watch(ctx context.Context, at *lookupd) {
	for await.Sleep(ctx, time.Millisecond) {
		is, err := at.status(ctx)
		if err == nil && is.Leader != "" && is.Leader != h.old.name {
			now := time.Now()
			h.lost.Store(&now)
			return
		}
	}
}

// visibility measures, on an idle cluster, the time from a REGISTER at a random replica until
// /lookup lists the nsqd on all three.
func (b *bench) visibility(ctx context.Context, s *system) error {
	const look = 200 * time.Microsecond
	f, err := connect(ctx, s, len(s.servers))
	if err != nil {
		return err
	}
	defer f.close()
	chance := rand.New(rand.NewPCG(1, 1))
	var took []time.Duration
	for n := range b.sizes.visible {
		if !await.Sleep(ctx, 2*pollInterval) {
			return ctx.Err()
		}
		i := chance.IntN(len(f))
		topic := topicOf("visible", n, 0)
		start := time.Now()
		if err := f[i].register(topic, "channel"); err != nil {
			return err
		}
		for _, l := range s.servers {
			if err := until(ctx, look, waitTimeout, func(ctx context.Context) error {
				return listsNsqd(ctx, l, topic, i)
			}); err != nil {
				return err
			}
		}
		took = append(took, time.Since(start))
	}
	b.addTrials("from a REGISTER at one of 3 idle replicas until /lookup lists it on all", "5 ms, p99 30 ms", took)
	return nil
}

func listsNsqd(ctx context.Context, l *lookupd, topic string, nsqd int) error {
	body, err := l.request(ctx, "GET", lookupOf(topic))
	if err == nil && !strings.Contains(string(body), fmt.Sprintf("nsqd-%06d", nsqd)) {
		err = fmt.Errorf("%s does not list nsqd %d", l.name, nsqd)
	}
	return err
}
