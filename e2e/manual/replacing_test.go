package manual

import (
	"slices"
	"testing"
)

// TestReplacingEveryMachine interrupts the loop when it has finished with lookup1, and lookup2 has
// left but still runs.
func TestReplacingEveryMachine(t *testing.T) {
	added := []string{"lookup4", "lookup5", "lookup6"}
	s := newCluster(t, added...)
	s.configure(added...)
	s.start(added...)
	s.awaitVoters(slices.Concat(replicas, added)...)
	s.admin.run("lookupctl enroll --all --keep")
	s.enableTimers(replicas...)

	loop := step(t, "docs/replacing.md#adding-all-new-replicas-first")
	const loseSSH = `ssh() { [[ $* != lookup2*disable* ]] && command ssh "$@"; }` + "\n"
	s.admin.fails(1, "(\n"+loseSSH+loop+")")
	s.checkRetired("lookup1")
	s.admin.prints("lookupctl --addr lookup2 -o json status | jq -r .role", "none")
	s.awaitVoters("lookup3", "lookup4", "lookup5", "lookup6")

	s.admin.follow(loop)
	s.checkRetired(replicas...)
	s.awaitVoters(added...)
	s.awaitOrders(added, "nsqd1")
	s.admin.prints("lookupctl --addr lookup4 -o json status | jq .voting.may_fail", "1")
}
