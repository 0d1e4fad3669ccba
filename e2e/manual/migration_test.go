package manual

import "testing"

// startNsqlookupds runs nsqlookupd on the machines, and an nsqd that registers with all of them.
func (s *site) startNsqlookupds(names ...string) {
	s.t.Helper()
	nsqd := "nsqd"
	for _, name := range names {
		s.on(name).startService("nsqlookupd", "nsqlookupd")
		s.admin.eventually("curl -fsS " + name + ":4161/ping")
		nsqd += " -lookupd-tcp-address " + name + ":4160"
	}
	s.on("nsqd1").startService("nsqd", nsqd)
	s.createOrders("nsqd1")
	s.awaitOrders(names, "nsqd1")
}

func TestMigratingInPlace(t *testing.T) {
	s := newSite(t)
	s.startNsqlookupds(replicas...)
	s.admin.run("lookupctl --addr lookup3 channel create ahead archive")
	s.keepBusy("nsqd1")

	s.configure(replicas...)
	s.admin.run(step(t, "docs/migrating.md#replace-them-in-place"))
	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("lookupctl --addr lookup1 channels ahead", "archive")

	rollback := steps(t, "docs/migrating.md#rollback", 2)
	s.admin.run(rollback[0])
	s.admin.eventually(rollback[1])
	s.awaitOrders(replicas, "nsqd1")
	for _, name := range replicas {
		s.on(name).fails(1, "systemctl is-active raftlookupd")
		s.on(name).prints("lookupctl channels ahead", "archive")
	}
}

func TestMigratingToOtherMachines(t *testing.T) {
	s := newSite(t, "old1", "old2")
	s.startNsqlookupds("old1", "old2")

	// Each nsqlookupd has something that the other lacks, and that no nsqd holds.
	s.admin.run("curl -fsS -X POST nsqd1:4151/topic/create?topic=retired")
	s.admin.prints("lookupctl --addr old1 topics", "orders retired")
	s.admin.run(`lookupctl --addr old1 channel create orders audit
		lookupctl --addr old2 channel create ahead archive`)

	s.configure(replicas...)
	s.startCluster()
	blocks := steps(t, "docs/migrating.md#move-to-other-machines-or-ports", 4)
	s.admin.run(blocks[0])
	s.awaitLookupds("lookup1", "lookup2", "lookup3", "old1", "old2")
	s.admin.prints("lookupctl topics; lookupctl channels orders", "ahead orders retired audit billing")

	const producers = "lookupctl -o json lookup retired | jq '.producers | length'"
	s.admin.prints(producers, "1")
	s.admin.run("curl -fsS -X POST 'old1:4161/topic/tombstone?topic=retired&node=nsqd1:4151'")
	s.admin.run(replace(t, blocks[1], "--for 24h", "--for 2s --every 200ms"))
	s.admin.prints(producers, "0")

	s.admin.run(blocks[2])
	s.awaitLookupds(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("lookupctl --addr old1 -o json nodes | jq '.producers | length'", "0")

	s.admin.run(blocks[3])
	s.admin.prints("lookupctl --addr old1 channels ahead", "archive")
}
