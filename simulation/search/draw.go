package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Draw generates the plan for a seed. Each plan enables only a few kinds of step, because such
// plans reach deeper states than plans that mix all kinds. Most plans have few machines, because
// those plans are the cheapest to run.
func Draw(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 2))
	recommended := chance(r, 55)
	p := Plan{
		Seed:     seed,
		Clusters: []Cluster{drawCluster(r, drawVoters(r))},
		Latency:  pick(r, 0, time.Millisecond, 10*time.Millisecond),
		SyncTime: pick(r, 0, time.Millisecond, 8*time.Millisecond),
		Cold:     chance(r, 30),
		Linger:   chance(r, 10),
	}
	if recommended {
		p.Clusters[0] = drawRecommended(r)
		p.Cold = chance(r, 10)
	}
	if p.Clusters[0].Grace > 0 {
		p.Linger = chance(r, 50)
	}
	switch kind := r.IntN(100); {
	case recommended && kind < 10:
		p.Steps = drawClientSteps(r, 8+r.IntN(12), 4*time.Second)
	case kind < 25 && (recommended || kind >= 10):
		p.drawRunningTimeouts(r)
	case recommended && kind < 70:
		p.Steps = drawOutages(r)
	default:
		p.drawMixture(r)
	}
	p.Clusters[0].MaxBatch = pick(r, 0, 0, 8, 32)
	p.Quiet = chance(r, 30)
	if recommended && chance(r, 40) {
		p.Steps = append(p.Steps, drawHalfDeletion(r)...)
	}
	if !recommended && chance(r, 30) {
		p.Clusters = []Cluster{drawSingleHomed(r)}
		p.Steps = append(drawClientSteps(r, r.IntN(3), 4*time.Second), drawStranding(r, p.Clusters[0])...)
	} else if chance(r, 30) {
		p.Steps = append(p.Steps, drawStranding(r, p.Clusters[0])...)
	}
	p.Clusters[0].Fallback = chance(r, 50)
	return p
}

// drawStranding returns a fault that cuts a replica off from any quorum, often for long enough that a partial view
// disconnects its nsqds twice. Clients are at work meanwhile, and sometimes another fault overlaps.
func drawStranding(r *rand.Rand, c Cluster) []Step {
	fault := pick(r,
		Step{Action: "partition", Variant: "both ways", Count: 1},
		Step{Action: "partition", Variant: "both ways", Count: 1},
		Step{Action: "crash", Variant: pick(r, "kill", "power cut", "SIGTERM"), Count: (c.Voters + 1) / 2},
		Step{Action: "restart without catching up", Variant: "partition", Count: 1},
		Step{Action: "blackout", Variant: "kill", Count: 1})
	fault.After = spread(r, 20*time.Second)
	fault.Target = r.IntN(4)
	fault.Lasts = c.isolationTimeout()*time.Duration(1+r.IntN(3)) + time.Duration(5+r.IntN(20))*time.Second
	fault.Seed = r.Uint64() >> 32
	steps := append([]Step{fault}, drawClientSteps(r, r.IntN(4), 8*time.Second)...)
	if chance(r, 30) {
		steps = append(steps, drawOutages(r)...)
	}
	return steps
}

// drawHalfDeletion returns a deletion that reaches only the lookupds, and an outage that it must survive. They end
// the plan, because any nsqd that starts later registers the name again.
func drawHalfDeletion(r *rand.Rand) []Step {
	deletion := Step{
		After:        time.Duration(r.IntN(10000)) * time.Millisecond,
		Action:       "delete",
		Variant:      pick(r, "topic", "channel"),
		Count:        1,
		LookupdsOnly: true,
		Seed:         r.Uint64() >> 32,
	}
	outage := drawStep(r, pickAction(r, func(a action) int { return a.outage }), 3*time.Second, time.Second)
	outage.Lasts = time.Duration(5+r.IntN(10)) * time.Second
	return []Step{deletion, outage}
}

// drawMixture draws overlapping steps of a few kinds, and sometimes a second cluster.
func (p *Plan) drawMixture(r *rand.Rand) {
	var enabled []action
	if chance(r, 12) {
		second := drawCluster(r, pick(r, 1, 3, 3))
		second.Late = chance(r, 50)
		if chance(r, 70) {
			second.Security = p.Clusters[0].Security
		}
		p.Clusters = append(p.Clusters, second)
		reuse, _ := actionNamed(reuseAddress)
		enabled = append(enabled, reuse, reuse)
	}
	for len(enabled) < 2 {
		for _, a := range actions {
			if chance(r, a.weight) {
				enabled = append(enabled, a)
			}
		}
	}
	pace := pick(r, 500*time.Millisecond, 3*time.Second, 8*time.Second)
	longest := pick(r, 3*time.Second, 20*time.Second, 20*time.Second, 50*time.Second)
	for range 3 + r.IntN(12) {
		step := drawStep(r, pick(r, enabled...), pace, longest)
		if len(p.Clusters) > 1 && chance(r, 25) {
			step.Cluster = 1
		}
		p.Steps = append(p.Steps, step)
		if chance(r, 35) {
			p.Steps = append(p.Steps, drawClientSteps(r, 1, pace)...)
		}
	}
	if !p.Cold {
		p.Steps = append(drawOpening(r), p.Steps...)
	}
}

// drawOutages returns one to three faults that are long enough for timeouts to expire, with clients at work
// before and during each.
func drawOutages(r *rand.Rand) []Step {
	steps := drawClientSteps(r, r.IntN(3), 4*time.Second)
	for range pick(r, 1, 1, 2, 2, 3) {
		outage := drawStep(r, pickAction(r, func(a action) int { return a.outage }), 8*time.Second, time.Second)
		outage.Lasts = time.Duration(8+r.IntN(32)) * time.Second
		// The outage may hit a replica that has orphans, and end within their grace period.
		if chance(r, 30) {
			steps = append(steps, Step{After: outage.After, Action: resetConnections, Target: outage.Target, Count: 1})
			outage.After = spread(r, 4*time.Second)
			outage.Lasts = time.Duration(5+r.IntN(10)) * time.Second
		}
		steps = append(steps, outage)
		steps = append(steps, drawClientSteps(r, 1+r.IntN(5), 5*time.Second)...)
	}
	return steps
}

// drawRunningTimeouts draws actions of clients that start a timeout, and brief disturbances of the replicas
// before and after it expires. A timeout must survive a new leader, a restart and a new view.
func (p *Plan) drawRunningTimeouts(r *rand.Rand) {
	c := &p.Clusters[0]
	c.Grace = pick(r, 8*time.Second, 12*time.Second, 20*time.Second)
	c.InactiveTimeout = 20 * time.Second
	c.TombstoneLifetime = pick(r, 10*time.Second, 20*time.Second)
	for range 1 + r.IntN(3) {
		step := drawStep(r, pickAction(r, func(a action) int { return a.timeout }), 3*time.Second, time.Second)
		step.Lasts = time.Duration(20+r.IntN(20)) * time.Second
		p.Steps = append(p.Steps, step)
	}
	for range 2 + r.IntN(4) {
		step := drawStep(r, pickAction(r, func(a action) int { return a.brief }), time.Second, 8*time.Second)
		step.After = time.Duration(2000+r.IntN(10000)) * time.Millisecond
		p.Steps = append(p.Steps, step)
	}
}

// drawClientSteps returns actions of nsqds and nsqadmin.
func drawClientSteps(r *rand.Rand, count int, pace time.Duration) []Step {
	var steps []Step
	for range count {
		steps = append(steps, drawStep(r, pickAction(r, func(a action) int { return a.client }), pace, 15*time.Second))
	}
	return steps
}

// drawStep returns a random step for the action. maxDelay bounds the delay before the step, and
// maxDuration bounds its duration.
func drawStep(r *rand.Rand, a action, maxDelay, maxDuration time.Duration) Step {
	step := Step{
		After:  spread(r, maxDelay),
		Action: a.name,
		Target: pick(r, 0, 0, 0, 1, 1, 2, 2, 3, 4),
		Count:  1,
		Seed:   r.Uint64() >> 32,
	}
	if len(a.variants) > 0 {
		step.Variant = pick(r, a.variants...)
	}
	if a.several {
		step.Count = pick(r, 1, 1, 1, 1, 2, 2, 3, 3)
	}
	if a.lasts {
		step.Lasts = spread(r, maxDuration)
	}
	return step
}

// drawOpening returns the first steps for a cluster that has formed. They set up one of two situations
// that are common in production but rare among overlapping random steps: a single fault that does not
// go away, or an operator at work while a replica is down.
func drawOpening(r *rand.Rand) []Step {
	switch kind := r.IntN(100); {
	case kind < 55:
		step := drawStep(r, pickAction(r, func(a action) int { return a.alone }), time.Second, time.Second)
		step.Target = pick(r, 0, 0, 0, 1)
		step.Count = 1
		step.Alone = true
		return []Step{step}
	case kind < 85:
		outage := Step{
			Action:  "crash",
			Variant: pick(r, "kill", "kill", "power cut"),
			Target:  r.IntN(3),
			Count:   pick(r, 1, 1, 1, 2),
			Lasts:   15 * time.Second,
		}
		work := drawStep(r, pickAction(r, func(a action) int { return a.inOutage }), time.Second, time.Second)
		work.After += longDead
		work.Count = pick(r, 1, 1, 1, work.Count)
		work.Alone = chance(r, 50)
		return []Step{outage, work}
	}
	return nil
}

// pickAction draws an action with a probability in proportion to its weight.
func pickAction(r *rand.Rand, weight func(action) int) action {
	var lots []action
	for _, a := range actions {
		for range weight(a) {
			lots = append(lots, a)
		}
	}
	return pick(r, lots...)
}

func drawVoters(r *rand.Rand) int {
	if chance(r, 60) {
		return 3
	}
	return pick(r, 1, 1, 2, 2, 4, 4, 4, 5, 5, 5, 5, 5, 5, 6, 7)
}

// drawRecommended returns the deployment that docs/deploying.md recommends.
func drawRecommended(r *rand.Rand) Cluster {
	c := drawCluster(r, 3)
	c.Recommended = true
	c.Readers = 0
	if c.WithoutQuorum == api.WithoutQuorumServe {
		c.WithoutQuorum = ""
	}
	c.Nsqds = slices.Repeat([]NsqdMode{AllAddresses}, 1+r.IntN(3))
	// An nsqd with a few dozen channels fills a small window, as one with thousands fills the default.
	c.Flags = pick(r, nil, nil, []string{"-register-window=4"}, []string{"-register-window=16"})
	return c
}

// drawSingleHomed returns a deployment in which each nsqd connects to one replica at a time.
func drawSingleHomed(r *rand.Rand) Cluster {
	c := drawCluster(r, pick(r, 3, 3, 3, 5))
	mode := pick(r, OneAddress, Balancer, Balancer)
	c.Nsqds = slices.Repeat([]NsqdMode{mode}, 1+r.IntN(3))
	c.SharedName = mode == Balancer && chance(r, 50)
	if c.WithoutQuorum == api.WithoutQuorumOverlay {
		c.WithoutQuorum = ""
	}
	return c
}

func drawCluster(r *rand.Rand, voters int) Cluster {
	c := Cluster{
		Voters:       voters,
		Readers:      min(pick(r, 0, 0, 0, 0, 1, 1, 2), 7-voters),
		Join:         pick(r, JoinNames, JoinNames, JoinIPs, JoinService),
		Security:     pick(r, Plain, Plain, Plain, Plain, GossipKey, RequireTLS),
		TrailingLogs: pick[uint64](r, 0, 2, 16),
		Stagger:      pick(r, time.Millisecond, 300*time.Millisecond, 3*time.Second),
		Watch:        chance(r, 40),
	}
	// The inactivity timeout must exceed the interval between two PINGs.
	if chance(r, 80) {
		c.Grace = pick(r, 8*time.Second, 12*time.Second, 20*time.Second)
		c.InactiveTimeout = pick(r, 0, 20*time.Second, 25*time.Second)
		c.TombstoneLifetime = pick(r, 4*time.Second, 10*time.Second)
	}
	if chance(r, 30) {
		c.Flags = append(c.Flags, fmt.Sprint("-register-window=", pick(r, 0, 1, 4)))
	}
	if chance(r, 25) {
		c.WithoutQuorum = pick(r, api.WithoutQuorumOverlay, api.WithoutQuorumServe)
	}
	if chance(r, 12) {
		c.Flags = append(c.Flags, slowRemoval)
	}
	for range 1 + r.IntN(2) {
		c.Nsqds = append(c.Nsqds, pick(r, OneAddress, AllAddresses, Balancer))
	}
	return c
}

// slowRemoval keeps the leader from removing dead voters by itself within a run.
const slowRemoval = "-dead-after=30m"

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func chance(r *rand.Rand, percent int) bool { return r.IntN(100) < percent }

// spread returns a random duration no longer than the limit. Half of the results are uniformly
// distributed. The other half are spread over all orders of magnitude from a millisecond upward,
// because races hide in short intervals.
func spread(r *rand.Rand, limit time.Duration) time.Duration {
	milliseconds := float64(limit.Milliseconds())
	if chance(r, 50) {
		return time.Duration(1+r.Float64()*milliseconds) * time.Millisecond
	}
	return time.Duration(math.Pow(milliseconds, r.Float64())) * time.Millisecond
}
