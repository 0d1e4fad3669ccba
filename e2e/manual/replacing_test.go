package manual

import (
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestReplacingEveryMachine interrupts each loop after lookup1, and then runs it from the start.
func TestReplacingEveryMachine(t *testing.T) { alsoInTheCloud(t, spares, testReplacingEveryMachine) }

func testReplacingEveryMachine(t *testing.T, s *site) {
	s.deploy()
	s.configure(spares...)
	s.start(spares...)
	s.awaitVoters(slices.Concat(replicas, spares)...)
	s.admin.run("lookupctl enroll --all --keep")
	s.awaitLookupds(slices.Concat(replicas, spares)...)
	s.enableTimers(replicas...)

	blocks := steps(t, "docs/replacing.md#adding-all-new-replicas-first", 2)
	interrupted := func(block string) string { return replace(t, block, "lookup1 lookup2 lookup3", "lookup1") }
	s.admin.run(interrupted(blocks[0]))
	s.awaitVoters("lookup2", "lookup3", "lookup4", "lookup5", "lookup6")
	s.admin.follow(blocks[0])
	s.awaitVoters(spares...)

	s.admin.run(interrupted(blocks[1]))
	s.admin.follow(blocks[1])
	s.checkRetired(replicas...)
	s.awaitVoters(spares...)
	s.awaitOrders(spares, "nsqd1")
	s.admin.prints("lookupctl --addr lookup4 -o json status | jq .voting.may_fail", "1")
}

// TestReplacingUnderFixedNames replaces every machine with one that takes over its DNS name, so that
// the nsqd keeps its addresses.
func TestReplacingUnderFixedNames(t *testing.T) {
	harness.Long(t)
	s := newCloudSite(t, spares...)
	s.deploy()
	checkMessages := s.publish("nsqd1")
	s.admin.follow("lookupctl enroll --all")
	s.configure(spares...)
	for i, name := range replicas {
		s.setting("RAFTLOOKUPD_BROADCAST_ADDRESS", name, spares[i])
	}
	// The test keeps calling each new machine by its spare name.
	moveName := func(name, to string) {
		s.hosts = replace(t, s.hosts, s.on(name).node.IP+" "+name, s.on(to).node.IP+" "+name)
		s.setHosts(s.hosts)
	}
	const stop = "systemctl disable --now raftlookupd"

	// The name moves before the new replica starts.
	s.on("lookup1").run(stop)
	moveName("lookup1", "lookup4")
	s.start("lookup4")
	s.awaitVoters("lookup2", "lookup3", "lookup4")
	s.publishFirst()

	// The same order works after a crash.
	s.on("lookup2").powerOff()
	moveName("lookup2", "lookup5")
	s.start("lookup5")
	s.awaitVoters("lookup3", "lookup4", "lookup5")
	s.publishFirst()

	// A replica that starts before its name has moved needs the advertise addresses.
	advertise := settingsAt(t, "docs/replacing.md#moving-a-name-to-a-new-machine")
	s.on("lookup6").addSettings(replace(t, advertise, "10.0.0.4", s.on("lookup6").node.IP))
	s.start("lookup6")
	s.awaitVoters("lookup3", "lookup4", "lookup5", "lookup6")
	moveName("lookup3", "lookup6")
	s.on("lookup3").run(stop)
	s.awaitVoters(spares...)

	s.admin.eventually("lookupctl enroll --all")
	s.awaitLookupds(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.publishFirst()
	checkMessages()
}
