package search

import (
	"reflect"
	"slices"
	"time"
)

// Shrink returns the simplest variant of a failing plan that still fails, according to the given
// function. It deletes steps until no single step can be deleted, and simplifies the remaining steps
// and the world.
func Shrink(plan Plan, fails func(Plan) bool) Plan {
	try := func(change func(*Plan)) {
		candidate := plan
		candidate.Steps = slices.Clone(plan.Steps)
		candidate.Clusters = slices.Clone(plan.Clusters)
		change(&candidate)
		if !reflect.DeepEqual(candidate, plan) && fails(candidate) {
			plan = candidate
		}
	}
	for size := max(len(plan.Steps)/2, 1); ; {
		before := len(plan.Steps)
		for end := len(plan.Steps); end > 0; end -= size {
			try(func(p *Plan) { p.deleteSteps(max(end-size, 0), end) })
		}
		if size == 1 && len(plan.Steps) == before {
			break
		}
		size = max(size/2, 1)
	}
	for i := range plan.Steps {
		try(func(p *Plan) { p.Steps[i].Count = 1 })
		try(func(p *Plan) { p.Steps[i].LookupdsOnly = false })
	}
	try(func(p *Plan) { p.Clusters = p.Clusters[:1] })
	try(func(p *Plan) { p.Cold = false })
	try(func(p *Plan) { p.Quiet = false })
	try(func(p *Plan) { p.Latency, p.SyncTime = 0, 0 })
	for i := range plan.Clusters {
		for _, simplify := range []func(*Cluster){
			func(c *Cluster) { c.Voters = min(c.Voters, 3) },
			func(c *Cluster) { c.Readers = 0 },
			func(c *Cluster) { c.Join = JoinNames },
			func(c *Cluster) { c.Security = Plain },
			func(c *Cluster) { c.Flags = nil },
			func(c *Cluster) { c.WithoutQuorum = "" },
			func(c *Cluster) { c.SharedName = false },
			func(c *Cluster) { c.Fallback = false },
			func(c *Cluster) { c.TrailingLogs = 0 },
			func(c *Cluster) { c.MaxBatch = 0 },
			func(c *Cluster) { c.Watch = false },
			func(c *Cluster) { c.Nsqds = c.Nsqds[:min(len(c.Nsqds), 1)] },
			func(c *Cluster) { c.Nsqds = nil },
		} {
			try(func(p *Plan) { simplify(&p.Clusters[i]) })
		}
	}
	return plan
}

// deleteSteps deletes the steps from index i up to j. The later steps keep their times.
func (p *Plan) deleteSteps(i, j int) {
	var gap time.Duration
	for _, step := range p.Steps[i:j] {
		gap += step.After
	}
	p.Steps = slices.Delete(p.Steps, i, j)
	if i < len(p.Steps) {
		p.Steps[i].After += gap
	}
}
