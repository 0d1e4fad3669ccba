package manual

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// startNsqlookupds runs nsqlookupd on the machines, and an nsqd that registers with all of them.
func (s *site) startNsqlookupds(names ...string) {
	s.t.Helper()
	nsqd := "nsqd"
	var urls []string
	for _, name := range names {
		urls = append(urls, "http://"+name+":4161")
		s.on(name).startService("nsqlookupd", "nsqlookupd")
		s.admin.eventually("curl -fsS " + name + ":4161/ping")
		nsqd += " -lookupd-tcp-address " + name + ":4160"
	}
	s.on("nsqd1").startService("nsqd", nsqd)
	s.createOrders("nsqd1")
	s.awaitOrders(urls, "nsqd1")
}

// inPlaceSteps returns the blocks that connect the nsqds to all nsqlookupds, and that swap the services.
func inPlaceSteps(t *testing.T) (connect, swap string) {
	t.Helper()
	blocks := steps(t, "docs/migrating.md#replace-them-in-place", 2)
	return blocks[0], blocks[1]
}

func swapStep(t *testing.T) string {
	t.Helper()
	_, swap := inPlaceSteps(t)
	return swap
}

// TestChangingRunningNsqds starts with two nsqds that each lack some nsqlookupds, and must not restart them.
func TestChangingRunningNsqds(t *testing.T) {
	s := newSite(t, "nsqd2")
	s.startNsqlookupds(replicas...)
	// This nsqd knows lookup2 under another name, and must not be given it twice.
	address := s.on("lookup2").node.IP + ":4160"
	s.on("nsqd2").startService("nsqd", "nsqd -lookupd-tcp-address "+address)
	s.createOrders("nsqd2")
	set := step(t, "docs/migrating.md#changing-a-running-nsqds-addresses")
	s.admin.run(replace(t, set, `"lookup2:4160", `, ""))
	s.awaitOrders([]string{"lookup2"}, "nsqd2")

	connect, _ := inPlaceSteps(t)
	s.admin.keeps(services, connect, func() { s.admin.run(connect) })
	s.awaitOrders(replicas, "nsqd1", "nsqd2")
	s.admin.prints("curl -fsS nsqd{1,2}:4151/config/nsqlookupd_tcp_addresses | jq -r '.[]'",
		"lookup1:4160 lookup2:4160 lookup3:4160 "+address+" lookup1:4160 lookup3:4160")
	if out := s.admin.run(connect); out != "" {
		t.Errorf("with nothing to do, the block printed:\n%s", out)
	}
}

func TestMigratingInPlace(t *testing.T) {
	s := newSite(t)
	s.startNsqlookupds(replicas...)
	// Only the first nsqlookupd has one channel, and only the last has the other.
	s.admin.run(`lookupctl --addr lookup1 channel create early audit
		lookupctl --addr lookup3 channel create ahead archive`)
	s.declareTopics(replicas...)
	s.keepBusy("nsqd1")

	s.configure(replicas...)
	// The first attempt ends with two voters, neither of which is safe to stop.
	swap := swapStep(t)
	s.admin.run(replace(t, swap, "lookup2 lookup3", "lookup2"))
	s.awaitVoters("lookup1", "lookup2")
	s.admin.follow(swap)
	s.enableTimers(replicas...)
	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("lookupctl --addr lookup1 channels ahead", "archive")
	s.admin.prints("lookupctl --addr lookup1 channels early", "audit")

	// A channel that was deleted on the nsqd stays in the registry, but must not return to the nsqd.
	s.admin.run("curl -fsS -X POST 'nsqd1:4151/channel/create?topic=orders&channel=retired'")
	s.admin.eventually("lookupctl --addr lookup2 channels orders | grep retired")
	s.admin.run("curl -fsS -X POST 'nsqd1:4151/channel/delete?topic=orders&channel=retired'")

	rollback := steps(t, "docs/migrating.md#rollback", 4)
	s.admin.write("/var/home/topics.toml", "# The operator's own declarations.\n")
	s.admin.run(rollback[0])
	s.publishFirst()
	s.admin.followAgain(withoutPause(t, rollback[0]))
	s.admin.follow(rollback[1])
	s.admin.follow(rollback[2])
	s.awaitOrders(replicas, "nsqd1")
	s.admin.follow(rollback[3])
	s.admin.followAgain(withoutPause(t, rollback[0]), rollback[1], rollback[2], rollback[3])
	s.admin.run("grep -q operator topics.toml")
	s.checkRetired(replicas...)
	s.admin.prints("curl -fsS 'nsqd1:4151/stats?format=json&channel=retired' | jq '.topics | length'", "0")
	for _, name := range replicas {
		s.on(name).prints("lookupctl channels ahead", "archive")
	}
}

func TestRollingBackASecuredCluster(t *testing.T) {
	s := newSecureCluster(t)
	s.keepBusy("nsqd1")
	s.admin.run("lookupctl channel create ahead archive")
	for _, name := range replicas {
		s.on(name).write("/etc/systemd/system/nsqlookupd.service",
			"[Service]\nStateDirectory=nsqlookupd\nExecStart=nsqlookupd\n")
	}
	rollback := steps(t, "docs/migrating.md#rollback", 4)
	first := withoutPause(t, rollback[0])
	s.admin.follow(first)

	// Now lookup1 is the only nsqlookupd, beside two secured replicas.
	s.admin.run(step(t, "docs/migrating.md#from-one-nsqlookupd-to-three-replicas"))
	s.awaitVoters(replicas...)

	for _, block := range []string{first, rollback[1], rollback[2]} {
		s.admin.follow(block)
	}
	s.admin.eventually("curl -fsS lookup2:4161/ping && curl -fsS lookup3:4161/ping")
	s.admin.follow(rollback[3])
	s.checkRetired(replicas...)
	for _, name := range replicas {
		s.on(name).prints("lookupctl channels ahead", "archive")
	}
	if repeats {
		s.migrateAgain()
		s.admin.prints("lookupctl channels ahead", "archive")
	}
}

// migrateAgain replaces the nsqlookupds that a rollback has started.
func (s *site) migrateAgain() {
	s.t.Helper()
	empty := step(s.t, "docs/migrating.md#migrating-again-after-a-rollback")
	for _, name := range replicas {
		s.on(name).followOnce(empty)
	}
	s.admin.follow(swapStep(s.t))
	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.on("lookup1").refuses(empty)
}

func TestMigratingToASecuredCluster(t *testing.T) {
	harness.Long(t)
	s := newSecureCluster(t, "old1", "old2")
	s.startNsqlookupds("old1", "old2")
	blocks := steps(t, "docs/migrating.md#move-to-other-machines-or-ports", 4)
	s.admin.run(blocks[0])
	s.awaitLookupds("lookup1"+domain, "lookup2"+domain, "lookup3"+domain, "old1", "old2")

	s.admin.run("lookupctl channel create later archive")
	s.admin.run(blocks[3])
	s.on("old2").prints("lookupctl channels later", "archive")
}

// withoutPause shortens the rollback's wait for the nsqds, which a busy nsqd does not need.
func withoutPause(t *testing.T, block string) string {
	t.Helper()
	return replace(t, block, "sleep 35", `until curl -fsS lookup1:4161/nodes | grep nsqd1; do sleep 0.2; done`)
}

// setting changes a variable of the machines' raftlookupd, without restarting it.
func (s *site) setting(name, value string, machines ...string) {
	s.t.Helper()
	for _, m := range machines {
		s.on(m).run("sed -i '/^" + name + "=/s/=.*/=" + value + "/' /etc/default/raftlookupd")
	}
}

// TestMigratingWithoutALostMachine starts from the first replica, which waits for lookup3 in vain.
func TestMigratingWithoutALostMachine(t *testing.T) {
	harness.Long(t)
	s := newSite(t)
	s.startNsqlookupds(replicas...)
	s.admin.run("lookupctl --addr lookup2 channel create ahead archive")
	s.declareTopics(replicas...)
	check := s.publish("nsqd1")
	s.on("lookup3").run("systemctl stop nsqlookupd")
	s.configure(replicas...)
	s.on("lookup1").run("systemctl stop nsqlookupd; systemctl start raftlookupd")
	s.admin.prints("lookupctl --addr lookup1 -o json status | jq .ready", "false")

	s.setting("RAFTLOOKUPD_JOIN", "lookup1,lookup2", "lookup1", "lookup2")
	s.setting("RAFTLOOKUPD_BOOTSTRAP_EXPECT", "2", "lookup1", "lookup2")
	s.on("lookup1").run("systemctl restart raftlookupd")
	swap := replace(t, swapStep(t), "lookup2 lookup3", "lookup2")
	s.admin.run(swap)
	s.publishFirst()
	s.awaitVoters("lookup1", "lookup2")
	s.admin.keeps(services, swap, func() { s.admin.run(swap) })

	s.setting("RAFTLOOKUPD_JOIN", "lookup1,lookup2,lookup3", "lookup1", "lookup2")
	s.setting("RAFTLOOKUPD_BOOTSTRAP_EXPECT", "3", "lookup1", "lookup2")
	s.start("lookup3")
	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("lookupctl --addr lookup3 channels ahead", "archive")
	check()
}

func TestMigratingFromOneNsqlookupd(t *testing.T) {
	s := newSite(t)
	s.startNsqlookupds("lookup1")
	s.admin.run(`lookupctl --addr lookup1 channel create ahead archive
		lookupctl --addr lookup1 channel create ahead audit`)
	s.declareTopics("lookup1")
	check := s.publish("nsqd1")

	s.configure(replicas...)
	s.setting("RAFTLOOKUPD_BOOTSTRAP_EXPECT", "2", "lookup2", "lookup3")
	s.start("lookup2", "lookup3")
	s.admin.prints(`lookupctl --addr lookup2 -o json members | jq '.leader != ""'`, "true")
	s.publishFirst()
	swap := step(t, "docs/migrating.md#from-one-nsqlookupd-to-three-replicas")
	s.admin.run(swap)

	// The declared channels get every message, even at the moment of the swap.
	s.admin.run("seq 100 | curl -fsS --data-binary @- nsqd1:4151/mpub?topic=ahead")
	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.awaitLookupds(replicas...)
	for _, channel := range []string{"archive", "audit"} {
		s.consume("ahead", channel, "lookup1")(100)
	}
	s.admin.followAgain(swap)

	s.enableTimers(replicas...)
	rollback := steps(t, "docs/migrating.md#rollback", 4)
	s.admin.follow(withoutPause(t, rollback[0]))
	s.admin.follow(rollback[1])
	s.checkRetired(replicas...)
	s.on("lookup2").fails(7, "curl -sS localhost:4161/ping")
	s.awaitOrders([]string{"lookup1"}, "nsqd1")
	check()
}

func TestMigratingToOtherMachines(t *testing.T) {
	s := newSite(t, "old1", "old2")
	s.startNsqlookupds("old1", "old2")

	// Each nsqlookupd has something that the other lacks, and that no nsqd holds.
	s.admin.run("curl -fsS -X POST nsqd1:4151/topic/create?topic=retired")
	s.admin.prints("lookupctl --addr old1 topics", "orders retired")
	s.admin.run(`lookupctl --addr old1 channel create orders audit
		lookupctl --addr old2 channel create ahead archive`)
	s.declareTopics("old1", "old2")

	s.configure(replicas...)
	s.startCluster()
	blocks := steps(t, "docs/migrating.md#move-to-other-machines-or-ports", 4)
	s.admin.follow(blocks[0])
	s.awaitLookupds("lookup1", "lookup2", "lookup3", "old1", "old2")
	s.admin.prints(otherTopics+"; lookupctl channels orders", "ahead orders retired audit billing")

	const producers = "lookupctl -o json lookup retired | jq '.producers | length'"
	s.admin.prints(producers, "1")
	s.admin.run("curl -fsS -X POST 'old1:4161/topic/tombstone?topic=retired&node=nsqd1:4151'")
	s.admin.follow(replace(t, blocks[1], "--for 24h", "--for 2s --every 200ms"))
	s.admin.prints(producers, "0")

	s.admin.follow(blocks[2])
	s.awaitLookupds(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("lookupctl --addr old1 -o json nodes | jq '.producers | length'", "0")

	s.admin.refuses(blocks[0])

	s.admin.run("lookupctl channel create later archive")
	s.admin.follow(blocks[3])
	s.awaitAll([]string{"old1", "old2"}, "lookup later", ".channels[]", "archive")
	s.admin.prints("lookupctl --addr old1 channels ahead", "archive")
}
