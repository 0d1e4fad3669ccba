package findings

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// endedDrainShown is how long a drain that the leader has ended is reported.
const endedDrainShown = 24 * time.Hour

// UnclearDrain is a drain that may or may not be meant for a connected nsqd.
type UnclearDrain struct {
	Name string // broadcast_address:tcp_port
	// Moved is false if an nsqd has connected from the drained address after the drained nsqd had
	// stopped. It is true if an nsqd with the same hostname has connected from another address.
	Moved bool
	// EndedAt is when the leader ended the drain, or zero if the drain is in force.
	EndedAt time.Time
}

// checkDrains notes the nsqds that cannot be told from a drained one.
func (c *checker) checkDrains() {
	drains := slices.DeleteFunc(slices.Clone(c.Registry.Drains), func(d UnclearDrain) bool {
		return !d.EndedAt.IsZero() && c.Now.Sub(d.EndedAt) >= endedDrainShown
	})
	for _, d := range drains[:min(len(drains), maxNsqdFindings)] {
		f := api.Finding{
			Kind: DrainUnclear,
			What: "an nsqd has started at a drained address: " + d.Name,
			Why:  "it cannot be told from the nsqd that was drained there, so /publishers leaves it out",
			Do:   "if it should get new messages: `lookupctl drain --undo " + Quote(d.Name) + "`",
		}
		switch {
		case !d.EndedAt.IsZero():
			f.What = "a drain has ended by itself, and the nsqd at its address gets new messages: " + d.Name
			f.Why = "a drain ends when an nsqd with another hostname takes the address, as a re-created container " +
				"does, or after a day without the nsqd; this note goes away a day later"
			f.Do = "if it should get no new messages: `lookupctl drain " + Quote(d.Name) + "`"
		case d.Moved:
			f.What = "a drained nsqd may be back at another address: " + d.Name
			f.Why = "an nsqd with the same hostname has connected; it may be a replacement, so /publishers lists it"
			f.Do = "if it should get no new messages, drain it too; " +
				"to end the old drain: `lookupctl drain --undo " + Quote(d.Name) + "`"
		}
		c.add(f)
	}
}
