package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/traffic"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// Config configures a run.
type Config struct {
	Seed int64
	// Length is how long faults are injected.
	Length   time.Duration
	Replicas int
	// Faults lists the kinds of fault to draw from, such as f1.
	Faults []string
	// Secure makes the replicas require TLS and tokens.
	Secure bool
	// Recommended connects every real nsqd to all replicas.
	Recommended bool
	// Older, if set, is the binary that a minority of the replicas run.
	Older string
	// Scenario, if set, names a fixed script that replaces the random faults.
	Scenario string
	Longest  time.Duration
	// Calm is the pause between two groups of faults.
	Calm time.Duration
	// Dir is the result directory.
	Dir      string
	Programs fleet.Programs
	Log      *slog.Logger
}

const (
	nsqds = 4
	// maxConcurrent is the maximum number of faults in a group, not counting the extra kinds.
	maxConcurrent  = 3
	measureEvery   = 10 * time.Second
	recoverTimeout = 60 * time.Second
	// majorityTimeout is how long a commit may take while a majority of the replicas is unaffected
	// by faults.
	majorityTimeout = 20 * time.Second
	// A run injects faults for the duration quietAfter, then pauses for the duration quiet, and
	// repeats. The pause is long enough for dead nsqds to expire (invariant i7) and for live nsqds
	// to reconnect (i6). Short runs have no pause.
	quiet      = 75 * time.Second
	quietAfter = 150 * time.Second
	// minRate is the minimum number of completed operations per second. A slower run proves
	// nothing.
	minRate = 5
)

// run is the state of a run in progress.
type run struct {
	Config
	scene      *fault.Scene
	out        *history.Writer
	begin      time.Time
	chance     *rand.Rand
	extraKinds []extraKind
	// groups is the number of groups of faults injected so far.
	groups  int
	traffic *traffic.Traffic
	watcher *fleet.Watcher
	// replicasOf holds the replicas that each nsqd connects to.
	replicasOf map[string][]string
	// sharedAddressNsqd names the real nsqd that shares its broadcast address with a simulated
	// nsqd.
	sharedAddressNsqd string
}

// extraKind is a kind of fault that is injected in addition to a group's regular faults.
type extraKind struct {
	kind string
	// random is a separate random source for this kind. Enabling the kind therefore does not change
	// which regular faults a seed produces.
	random *rand.Rand
	// groupInterval is the interval between injections of this kind, counted in fault groups.
	groupInterval int
}

// newExtraKinds returns all extra kinds.
func newExtraKinds(seed uint64) []extraKind {
	source := func(number uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, number)) }
	return []extraKind{{fault.Secrets, source(17), 1}, {fault.SlowDisk, source(20), 2},
		{fault.Names, source(21), 3}, {fault.Clocks, source(22), 4}}
}

// Run starts a cluster, injects faults for the configured time, heals them, and writes the records.
// An error means that the run itself failed. The check package decides whether the replicas behaved
// correctly.
func Run(ctx context.Context, c Config) (err error) {
	script, err := find(c.Scenario)
	if err != nil {
		return err
	}
	lab, err := netlab.New("torture", filepath.Join(c.Dir, "nodes"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	f, err := fleet.New(lab, c.Programs, c.Replicas, script.flags...)
	if err != nil {
		return fmt.Errorf("prepare a cluster: %w", err)
	}
	defer f.Close()
	own := c.makeDisks(f)
	defer func() { err = errors.Join(err, own.remove(f.Replicas)) }()
	names, err := c.useNames(f)
	if err := errors.Join(err, c.choose(f, script), separate(f), f.Form(ctx)); err != nil {
		return fmt.Errorf("start a cluster: %w", err)
	}
	out, err := history.Create(c.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	r := &run{
		Config:     c,
		out:        out,
		begin:      time.Now(),
		chance:     rand.New(rand.NewPCG(uint64(c.Seed), 0)),
		replicasOf: map[string][]string{},
		extraKinds: newExtraKinds(uint64(c.Seed)),
	}
	r.traffic = traffic.Start(ctx, f, out, r.begin, c.Length, uint64(c.Seed))
	r.scene = &fault.Scene{
		Fleet:     f,
		Restarted: r.traffic.Restarted,
		Restore:   r.traffic.Restore,
		Import:    r.traffic.Import,
		Longest:   c.Longest,
		Disks:     own,
		Names:     names,
	}
	balancer, err := f.Balance(ctx)
	if err != nil {
		return err
	}
	defer balancer.Close()
	consumers, err := r.addConsumers(ctx)
	if err := errors.Join(err, r.addNsqds(ctx, balancer)); err != nil {
		return err
	}
	broken := script.play(r, ctx)
	if broken != nil {
		r.traffic.Abandon()
	} else if err := r.traffic.Stop(ctx, consumers); err != nil {
		broken = fmt.Errorf("stop the traffic: %w", err)
	}
	r.noteAbsences(r.watcher.Stop())
	if broken == nil {
		broken = r.noteLogs(ctx)
	}
	r.noteNoises()
	if rate := float64(r.traffic.ResponseCount()) / time.Since(r.begin).Seconds(); rate < minRate {
		broken = errors.Join(broken,
			fmt.Errorf("only %.1f operations per second completed, so the run proves nothing", rate))
	}
	return broken
}

// useNames makes the replicas use DNS names if the run includes DNS faults (f21).
func (c *Config) useNames(f *fleet.Fleet) (*netlab.NameServer, error) {
	if !slices.Contains(c.Faults, fault.Names) {
		return nil, nil
	}
	return f.UseNames()
}

// choose sets the binaries and settings that the replicas start with.
func (c *Config) choose(f *fleet.Fleet, script scenario) error {
	switch {
	case script.fromLastRelease:
		return beginOlder(f)
	case c.Older != "":
		for _, r := range f.Replicas[:(len(f.Replicas)-1)/2] {
			r.Program = c.Older
		}
	case c.Secure:
		return f.Secure()
	}
	return nil
}

// separate moves each replica's peer traffic to a new IP address, so that a fault can change that
// address without affecting clients.
func separate(f *fleet.Fleet) error {
	var errs []error
	for _, r := range f.Replicas {
		errs = append(errs, r.Move(f.Lab.NewAddress()))
	}
	for _, r := range f.Replicas {
		r.Readdress()
	}
	return errors.Join(errs...)
}

// injectRandomFaults injects groups of faults until the time is up, with a quiet period now and
// then.
func (r *run) injectRandomFaults(ctx context.Context) error {
	rested := time.Now()
	for end := rested.Add(r.Length); time.Now().Before(end); {
		if err := r.injectGroup(ctx); err != nil {
			return err
		}
		if err := r.recover(ctx); err != nil {
			return err
		}
		calm := r.Calm
		if time.Since(rested) > quietAfter {
			calm = max(calm, quiet)
		}
		if err := r.rest(ctx, calm); err != nil {
			return err
		}
		if calm >= quiet {
			rested = time.Now()
		}
	}
	return nil
}

// rest leaves the cluster alone for the given duration, and measures its resource use meanwhile.
func (r *run) rest(ctx context.Context, length time.Duration) error {
	for left := length; left > 0; left -= measureEvery {
		if err := errors.Join(fleet.Hold(ctx, min(left, measureEvery)), r.traffic.Measure(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// injectGroup injects up to maxConcurrent regular faults, and any extra faults that are due. The
// faults begin within a second of each other and end independently.
func (r *run) injectGroup(ctx context.Context) error {
	var all sync.WaitGroup
	errs := make([]error, maxConcurrent+len(r.extraKinds))
	begin := func(i int, chance *rand.Rand, kinds []string) {
		f, delay := fault.Draw(r.scene, chance, kinds), time.Duration(chance.Int64N(int64(time.Second)))
		all.Go(func() {
			fleet.Hold(ctx, delay)
			errs[i] = r.inject(ctx, f)
		})
	}
	others := slices.DeleteFunc(slices.Clone(r.Faults), func(kind string) bool {
		return slices.ContainsFunc(r.extraKinds, func(t extraKind) bool { return t.kind == kind })
	})
	for i := range 1 + r.chance.IntN(maxConcurrent) {
		if len(others) > 0 {
			begin(i, r.chance, others)
		}
	}
	for i, top := range r.extraKinds {
		possible := slices.Contains(r.Faults, top.kind) && (top.kind != fault.Secrets || r.scene.Security != nil)
		if possible && (len(others) == 0 || r.groups%top.groupInterval == 0) {
			begin(maxConcurrent+i, top.random, []string{top.kind})
		}
	}
	r.groups++
	all.Wait()
	return errors.Join(errs...)
}

// inject begins a fault, waits for its length, ends it and records it.
func (r *run) inject(ctx context.Context, f fault.Fault) error {
	f.Kind = cmp.Or(f.Kind, r.Scenario)
	record := history.Fault{
		Kind:       f.Kind,
		What:       f.What,
		Replicas:   f.Replicas,
		Joins:      f.Joins,
		Wipes:      f.Wipes,
		SlowsDisks: f.SlowsDisks,
		Start:      time.Since(r.begin),
	}
	r.Log.Info("inject", "fault", f.Kind, "what", f.What, "for", f.Length.Round(time.Millisecond).String())
	end, err := f.Begin(ctx)
	if end == nil {
		return fmt.Errorf("%s: %w", f.What, err)
	}
	fleet.Hold(ctx, f.Length)
	record.Mending = time.Since(r.begin)
	err = errors.Join(err, end())
	record.End = time.Since(r.begin)
	r.out.Add(record)
	if err != nil {
		return fmt.Errorf("%s: %w", f.What, err)
	}
	return nil
}

// recover waits until each replica can commit a change and serve a linearizable read.
func (r *run) recover(ctx context.Context) error {
	if err := r.waitForVoters(ctx); err != nil {
		return err
	}
	err := r.awaitCommits(ctx, "", r.scene.Replicas...)
	r.scene.Reset()
	return err
}

// awaitCommits waits until each of the replicas can commit a change and read it back, and records
// how long that took. activeFaults describes the faults that are still active, if any.
func (r *run) awaitCommits(ctx context.Context, activeFaults string, replicas ...*fleet.Replica) error {
	record := history.Recovery{Start: time.Since(r.begin), Broken: activeFaults}
	timeout := recoverTimeout
	if activeFaults != "" {
		timeout = majorityTimeout
	}
	var ended error
	took, err := fleet.Until(ctx, timeout, func() error {
		if activeFaults == "" {
			if err := r.scene.Revive(); err != nil {
				return err
			}
		}
		for _, replica := range replicas {
			if replica.Process.HasExited() {
				err := fmt.Errorf("%s has exited: %s", replica.Name(), replica.Process.Tail(1))
				if activeFaults == "" && r.scene.MayEnd(replica.Name()) {
					// The replica exited after the last call to Revive. The next attempt will
					// restart it.
					return err
				}
				ended = err
				return nil
			}
			if err := replica.Create(ctx, "recovered"); err != nil {
				return err
			}
			if err := replica.ReadLinearizably(ctx, "recovered"); err != nil {
				return err
			}
		}
		return nil
	})
	err = errors.Join(err, ended)
	record.Took = took
	if err != nil {
		record.Error = err.Error()
	}
	r.out.Add(record)
	r.Log.Info("commits", "after", took.Round(time.Millisecond).String(), "broken", activeFaults, "error", record.Error)
	return err
}

// waitForVoters waits until all replicas are voters again. It waits only if a replica has lost its
// data.
func (r *run) waitForVoters(ctx context.Context) error {
	if !r.scene.Wiped() {
		return nil
	}
	record := history.Recovery{Start: time.Since(r.begin), Votes: true}
	took, err := fleet.Until(ctx, recoverTimeout, func() error {
		return errors.Join(r.scene.Revive(), r.scene.AllVote(ctx))
	})
	record.Took = took
	if err != nil {
		record.Error = err.Error()
		err = fmt.Errorf("a replica that lost its data did not become a voter again: %w", err)
	}
	r.out.Add(record)
	return err
}
