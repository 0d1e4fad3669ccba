package manual

import (
	"slices"
	"testing"
)

// TestReplacingEveryMachine interrupts each loop after lookup1, and then runs it from the start.
func TestReplacingEveryMachine(t *testing.T) {
	added := []string{"lookup4", "lookup5", "lookup6"}
	s := newCluster(t, added...)
	s.configure(added...)
	s.start(added...)
	s.awaitVoters(slices.Concat(replicas, added)...)
	s.admin.run("lookupctl enroll --all --keep")
	s.enableTimers(replicas...)

	blocks := steps(t, "docs/replacing.md#adding-all-new-replicas-first", 2)
	interrupted := func(block string) string { return replace(t, block, "lookup1 lookup2 lookup3", "lookup1") }
	s.admin.run(interrupted(blocks[0]))
	s.awaitVoters("lookup2", "lookup3", "lookup4", "lookup5", "lookup6")
	s.admin.follow(blocks[0])
	s.awaitVoters(added...)

	s.admin.run(interrupted(blocks[1]))
	s.admin.follow(blocks[1])
	s.checkRetired(replicas...)
	s.awaitVoters(added...)
	s.awaitOrders(added, "nsqd1")
	s.admin.prints("lookupctl --addr lookup4 -o json status | jq .voting.may_fail", "1")
}
