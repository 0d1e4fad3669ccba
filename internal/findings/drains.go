package findings

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// endedDrainShown is how long a drain that the leader has ended is reported.
	endedDrainShown = 24 * time.Hour
	// undrainedBy is how long a restarted nsqd may stay drained before the drain counts as forgotten.
	undrainedBy = 30 * time.Minute
	// allDrainedGrace is how long all nsqds may be drained before that is reported. It lets an operator
	// drain, restart and undrain a single nsqd.
	allDrainedGrace = time.Minute
)

// UnclearDrain is a drain that may or may not be meant for a connected nsqd.
type UnclearDrain struct {
	Name string // broadcast_address:tcp_port
	// Moved is false if an nsqd has connected from the drained address after the drained nsqd had
	// stopped. It is true if an nsqd with the same hostname has connected from another address.
	Moved bool
	// EndedAt is when the leader ended the drain, or zero if the drain is in force.
	EndedAt time.Time
	// BackAt is when the drained address last returned to lookups. It is zero if the address is not
	// listed now, or if the history no longer has that record.
	BackAt time.Time
}

// AllDrained describes a registry in which nsqds are connected, but /publishers lists none.
type AllDrained struct {
	// Nsqds names the connected nsqds. It is empty if the registry is in any other state.
	Nsqds []string
	// LastDrain is when one of them was last drained.
	LastDrain time.Time
	// Since is when this replica first saw the state, which an nsqd's stop or start can also bring about.
	Since time.Time
}

// checkDrains reports the drains that may have been forgotten, and the nsqds that cannot be told from a
// drained one.
func (c *checker) checkDrains() {
	allDrained := c.checkAllDrained()
	var found []api.Finding
	for _, d := range c.Registry.Drains {
		if !d.EndedAt.IsZero() && c.Now.Sub(d.EndedAt) >= endedDrainShown {
			continue
		}
		f := api.Finding{
			Severity: api.Note,
			Kind:     diag.DrainUnclear,
			What:     "an nsqd has started or reconnected at a drained address: " + d.Name,
			Why:      "it cannot be told from the nsqd that was drained there, so /publishers leaves it out",
			Do:       "if it should get new messages: " + undoDrain(d.Name),
		}
		switch {
		case !d.EndedAt.IsZero():
			f.What = "a drain has ended by itself, and the nsqd at its address gets new messages: " + d.Name
			f.Why = "a drain ends when an nsqd with another hostname takes the address, as a re-created container " +
				"does, or after a day without the nsqd; this note goes away a day later"
			f.Do = "if it should get no new messages: `lookupctl drain " + diag.Quote(d.Name) + "`"
		case d.Moved:
			f.What = "a drained nsqd may be back at another address: " + d.Name
			f.Why = "an nsqd with the same hostname has connected; it may be a replacement, so /publishers lists it"
			f.Do = "if it should get no new messages, drain it too; to end the old drain: " + undoDrain(d.Name)
		case !allDrained && !d.BackAt.IsZero() && c.Now.Sub(d.BackAt) >= undrainedBy:
			f.Severity = api.Warning
			f.Why = "the nsqd is still drained half an hour later, so /publishers leaves it out; " +
				"if a drained nsqd crashes, nothing reports that, even if it has messages queued"
			f.Do += "; to keep it drained, give a reason that differs from the current one: " +
				"`lookupctl drain " + diag.Quote(d.Name) + " --reason TEXT`"
		}
		found = append(found, f)
	}
	Sort(found) // Notes must not crowd out a warning.
	for _, f := range found[:min(len(found), maxNsqdFindings)] {
		c.add(f)
	}
}

// checkAllDrained warns if publishers that use discovery have no nsqd although some are running, and
// reports whether it did.
func (c *checker) checkAllDrained() bool {
	all := c.Registry.AllDrained
	if len(all.Nsqds) == 0 || min(c.Now.Sub(all.Since), c.Now.Sub(all.LastDrain)) < allDrainedGrace {
		return false
	}
	// An nsqd that has not restarted since its drain may be about to stop, so suggest it last.
	example := all.Nsqds[0]
	if i := slices.IndexFunc(c.Registry.Drains, func(d UnclearDrain) bool { return !d.BackAt.IsZero() }); i >= 0 {
		example = c.Registry.Drains[i].Name
	}
	c.add(api.Finding{
		Kind: diag.AllNsqdsDrained,
		What: "every connected nsqd is drained: " + joinNames(all.Nsqds),
		Why:  "/publishers lists no nsqd, so publishers that use discovery cannot publish",
		Do: "if you are stopping all nsqds, this clears when the last one has stopped; " +
			"otherwise, end the drain of each nsqd that will keep running, for example: " + undoDrain(example),
	})
	return true
}

// undoDrain returns the command that ends an nsqd's drain, for a finding's Do field.
func undoDrain(name string) string { return "`lookupctl drain --undo " + diag.Quote(name) + "`" }
