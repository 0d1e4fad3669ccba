package limits

import (
	"fmt"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// programBytes is the memory that a replica needs with an empty registry.
	programBytes = 12 << 20
	// registryPercent is the share of the remaining memory that the registry may occupy. The rest holds a copy,
	// for an incoming snapshot or for the view, and leaves the garbage collector room to work.
	registryPercent = 36
	// minBudget lets a replica with a tiny limit hold a small registry, as it can in practice.
	minBudget = 2 << 20
	// warnPercent is the share of the budget at which a replica warns.
	warnPercent = 75
	// pendingWeight is how often each uncommitted name counts. Two other replicas may be accepting as many
	// names, which this replica sees only once they are committed. The fourth share covers the
	// registrations that come with the names.
	pendingWeight = 4
	// nameBytes is the most that one change adds to the registry's names.
	nameBytes = fsm.TopicBytes + fsm.ChannelBytes
)

// Memory is the memory limit of a replica. The zero value means unlimited.
type Memory struct {
	// limit is the limit of the process, and budget is the largest fsm.Head.Footprint that it allows.
	limit, budget int64
}

// NewMemory returns the Memory of a process that is limited to the given bytes, or unlimited for 0.
func NewMemory(limit int64) Memory {
	if limit == 0 {
		return Memory{}
	}
	return Memory{limit: limit, budget: max(minBudget, (limit-programBytes)/100*registryPercent)}
}

// isAmple reports whether a change fits in the budget even if it and all pending changes add
// names. Such a change needs no reservation. The pending changes must be a small part of the budget,
// because the ledger will not know about them.
func (m Memory) isAmple(registry *fsm.Head, pending int) bool {
	adding := int64(pending) * nameBytes
	return adding <= m.budget/32 && m.fits(registry, pendingWeight*adding)
}

// fits reports whether another name fits in the budget, on top of the given bytes of uncommitted names.
func (m Memory) fits(registry *fsm.Head, pending int64) bool {
	return m.limit == 0 || registry.Footprint()+pending+nameBytes <= m.budget
}

// report sets or clears the finding. waiting is true if a rejected nsqd has not registered again yet.
func (m Memory) report(conditions *diag.Conditions, registry *fsm.Head, full, waiting bool) {
	c := diag.Condition{
		Kind:     diag.MemoryLimit,
		Severity: api.Problem,
		Do: "find the client that creates the topics, and stop it: `lookupctl nodes`; " +
			"then list the topics to keep in a file, and delete the rest: `lookupctl apply -f FILE --prune`; " +
			"if all topics are needed, raise the memory limit of every replica and restart them one at a time",
	}
	switch {
	case full:
		c.What = diag.Replica + " rejects new topics and channels: it has reached its memory limit"
		c.Why = fmt.Sprintf("the registry is as large as the limit of %d MiB allows; existing topics and deletions "+
			"still work; rejected nsqds are made to register again once there is room", m.limit>>20)
	case waiting:
		c.What = diag.Replica + " has rejected topics or channels that their nsqds have not registered again"
		c.Why = fmt.Sprintf("the registry had reached the size that the memory limit of %d MiB allows; "+
			"consumers may not find these nsqds until they have reconnected", m.limit>>20)
		c.Do = "wait a minute; if this finding stays, there is still too little room: " + c.Do
	case m.limit > 0 && registry.Footprint() >= m.budget/100*warnPercent:
		c.Severity = api.Warning
		c.What = diag.Replica + " is close to its memory limit"
		c.Why = fmt.Sprintf("the registry has reached %d%% of the size that the limit of %d MiB allows; "+
			"at 100%%, %s rejects new topics and channels", warnPercent, m.limit>>20, diag.Replica)
	default:
		conditions.Clear(diag.MemoryLimit, "")
		return
	}
	conditions.Set(c)
}

// Budget returns the fsm.Head.Footprint that the memory limit allows whatever the size of the heap, or 0 if
// there is no limit.
func (m Max) Budget() int64 { return m.Memory.budget }
