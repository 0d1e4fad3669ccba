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

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/netlab"
	"github.com/raftlookupd/raftlookupd/e2e/torture/fault"
	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
	"github.com/raftlookupd/raftlookupd/e2e/torture/traffic"
)

// Config configures a run.
type Config struct {
	Seed     int64
	Length   time.Duration // of the period with faults
	Replicas int
	Faults   []string // kinds, f1 and so on
	Secure   bool     // the replicas demand TLS and tokens
	Older    string   // program of a minority of the replicas, if not empty
	Scenario string   // a fixed script instead of random faults
	Longest  time.Duration
	Calm     time.Duration // between two groups of faults
	Dir      string        // of the result
	Programs fleet.Programs
	Log      *slog.Logger
}

const (
	nsqds = 4
	// atOnce is the highest number of concurrent faults.
	atOnce          = 3
	measureEvery    = 10 * time.Second
	recoverPatience = 60 * time.Second
	// goOnPatience is the time for a majority that a fault has not touched.
	goOnPatience = 20 * time.Second
	// quiet is the time for ended nsqds to disappear (i7), and for the others to have sessions again (i6). It follows
	// faults of quietAfter, so short runs do without it.
	quiet      = 75 * time.Second
	quietAfter = 150 * time.Second
	// minRate is the least number of answered operations a second. Below it a run proves nothing.
	minRate = 5
)

// run is a run in progress.
type run struct {
	Config
	scene   *fault.Scene
	out     *history.Writer
	begin   time.Time
	chance  *rand.Rand
	onTop   []onTop
	groups  int // of faults so far
	traffic *traffic.Traffic
	watcher *fleet.Watcher
	knows   map[string][]string // the replicas that each nsqd connects to
	shared  string              // the nsqd whose broadcast address another one sometimes has
}

// onTop is a kind of faults that comes on top of others.
type onTop struct {
	kind   string
	chance *rand.Rand // of this kind alone, so that a seed draws the same other faults without it
	every  int        // how many groups of other faults come for each
}

// newOnTop returns all such kinds.
func newOnTop(seed uint64) []onTop {
	source := func(number uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, number)) }
	return []onTop{{fault.Secrets, source(17), 1}, {fault.SlowDisk, source(20), 2},
		{fault.Names, source(21), 3}, {fault.Clocks, source(22), 4}}
}

// Run starts a cluster, injects faults for the configured time, ends them, and writes the records. It returns an error
// if the run failed; package check judges the replicas.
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
	names, err := c.name(f)
	if err := errors.Join(err, c.choose(f, script), separate(f), f.Form(ctx)); err != nil {
		return fmt.Errorf("start a cluster: %w", err)
	}
	out, err := history.Create(c.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	r := &run{
		Config: c,
		out:    out,
		begin:  time.Now(),
		chance: rand.New(rand.NewPCG(uint64(c.Seed), 0)),
		knows:  map[string][]string{},
		onTop:  newOnTop(uint64(c.Seed)),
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
		broken = fmt.Errorf("end the traffic: %w", err)
	}
	r.noteAbsences(r.watcher.Stop())
	if broken == nil {
		broken = r.noteLogs(ctx)
	}
	r.noteNoises()
	if rate := float64(r.traffic.Answered()) / time.Since(r.begin).Seconds(); rate < minRate {
		broken = errors.Join(broken,
			fmt.Errorf("only %.1f operations a second were answered: the run proves nothing", rate))
	}
	return broken
}

// name gives the replicas names if f21 is to take them away.
func (c *Config) name(f *fleet.Fleet) (*netlab.NameServer, error) {
	if !slices.Contains(c.Faults, fault.Names) {
		return nil, nil
	}
	return f.UseNames()
}

// choose sets the programs with which the replicas begin.
func (c *Config) choose(f *fleet.Fleet, script scenario) error {
	switch {
	case script.older:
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

// separate gives replicas addresses for each other that clients do not use, so that these can change.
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

// breakAndMend injects groups of faults until the time is over. Sometimes it leaves the cluster alone.
func (r *run) breakAndMend(ctx context.Context) error {
	rested := time.Now()
	for end := rested.Add(r.Length); time.Now().Before(end); {
		if err := r.group(ctx); err != nil {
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

// rest leaves the cluster alone, and measures its resources meanwhile.
func (r *run) rest(ctx context.Context, length time.Duration) error {
	for left := length; left > 0; left -= measureEvery {
		if err := errors.Join(fleet.Hold(ctx, min(left, measureEvery)), r.traffic.Measure(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// group injects up to atOnce faults, which begin within a second and end independently, and those that come on top.
func (r *run) group(ctx context.Context) error {
	var all sync.WaitGroup
	errs := make([]error, atOnce+len(r.onTop))
	begin := func(i int, chance *rand.Rand, kinds []string) {
		f, delay := fault.Draw(r.scene, chance, kinds), time.Duration(chance.Int64N(int64(time.Second)))
		all.Go(func() {
			fleet.Hold(ctx, delay)
			errs[i] = r.make(ctx, f)
		})
	}
	others := slices.DeleteFunc(slices.Clone(r.Faults), func(kind string) bool {
		return slices.ContainsFunc(r.onTop, func(t onTop) bool { return t.kind == kind })
	})
	for i := range 1 + r.chance.IntN(atOnce) {
		if len(others) > 0 {
			begin(i, r.chance, others)
		}
	}
	for i, top := range r.onTop {
		possible := slices.Contains(r.Faults, top.kind) && (top.kind != fault.Secrets || r.scene.Security != nil)
		if possible && (len(others) == 0 || r.groups%top.every == 0) {
			begin(atOnce+i, top.chance, []string{top.kind})
		}
	}
	r.groups++
	all.Wait()
	return errors.Join(errs...)
}

// make begins a fault, and ends it.
func (r *run) make(ctx context.Context, f fault.Fault) error {
	f.Kind = cmp.Or(f.Kind, r.Scenario)
	record := history.Fault{
		Kind:     f.Kind,
		What:     f.What,
		Replicas: f.Replicas,
		Joins:    f.Joins,
		Start:    time.Since(r.begin),
	}
	r.Log.Info("break", "fault", f.Kind, "what", f.What, "for", f.Length.Round(time.Millisecond).String())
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

// recover waits until each replica has committed a change, and answers a linearizable read.
func (r *run) recover(ctx context.Context) error {
	if err := r.whole(ctx); err != nil {
		return err
	}
	err := r.commits(ctx, "", r.scene.Replicas...)
	r.scene.Forget()
	return err
}

// commits waits until each of the replicas has committed and can read a change, and records how long that took. broken
// names the faults that have not ended.
func (r *run) commits(ctx context.Context, broken string, replicas ...*fleet.Replica) error {
	record := history.Recovery{Start: time.Since(r.begin), Broken: broken}
	patience := recoverPatience
	if broken != "" {
		patience = goOnPatience
	}
	var ended error
	took, err := fleet.Until(ctx, patience, func() error {
		if broken == "" {
			if err := r.scene.Revive(); err != nil {
				return err
			}
		}
		for _, replica := range replicas {
			if replica.Process.HasExited() {
				err := fmt.Errorf("%s has ended: %s", replica.Name(), replica.Process.Tail(1))
				if broken == "" && r.scene.MayEnd(replica.Name()) {
					return err // it ended after Revive, which will restart it the next time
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
	r.Log.Info("commits", "after", took.Round(time.Millisecond).String(), "broken", broken, "error", record.Error)
	return err
}

// whole returns when all replicas vote again after one has lost its data.
func (r *run) whole(ctx context.Context) error {
	if !r.scene.Wiped() {
		return nil
	}
	record := history.Recovery{Start: time.Since(r.begin), Votes: true}
	took, err := fleet.Until(ctx, recoverPatience, func() error {
		return errors.Join(r.scene.Revive(), r.scene.AllVote(ctx))
	})
	record.Took = took
	if err != nil {
		record.Error = err.Error()
		err = fmt.Errorf("a replica that lost its data does not vote again: %w", err)
	}
	r.out.Add(record)
	return err
}
