package manual

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// findingKinds prints the kinds of the cluster's problems and warnings.
const findingKinds = `lookupctl -o json status | jq -r '.findings[] | select(.severity != "note") | .kind'`

// quorumIsLost succeeds once lookup1 has noticed that it has no quorum.
const quorumIsLost = "! curl -fsS lookup1:4161/readyz?tolerate=0"

func TestLosingAReplica(t *testing.T) {
	s := newCluster(t, "lookup4")
	empty := step(t, "docs/emergencies.md#losing-a-replica")
	remove := step(t, "docs/emergencies.md#if-the-machine-is-gone")

	s.useVolumes("lookup3")
	checkMessages := s.publish("nsqd1")

	const id = "lookupctl --addr lookup3 -o json status | jq .id"
	oldID := s.admin.run(id)
	lookup3 := s.on("lookup3")
	lookup3.refuses(empty)
	lookup3.run("systemctl stop raftlookupd; cd /var/lib/raftlookupd; touch nsqd.dat orders.diskqueue.meta.dat")
	lookup3.run(replace(t, empty, "systemctl start", "ls >/var/home/left && systemctl start"))
	lookup3.prints("grep -vx serving left", "nsqd.dat orders.diskqueue.meta.dat")
	s.publishFirst()
	s.awaitVoters(replicas...)
	lookup3.refuses(empty)
	if s.admin.run(id) == oldID {
		t.Error("lookup3 kept its ID although its data path was emptied")
	}

	// A replacement under another name takes the dead voter's place.
	s.on("lookup3").powerOff()
	s.admin.eventually(findingKinds + " | grep replica_down")
	s.awaitOrders([]string{"lookup1", "lookup2"}, "nsqd1")
	s.configure("lookup4")
	s.start("lookup4")
	s.awaitVoters("lookup1", "lookup2", "lookup4")

	s.on("lookup4").powerOff()
	s.admin.eventually(replace(t, remove, "lookup3", "lookup4"))
	s.awaitVoters("lookup1", "lookup2")
	// A repetition fails once gossip has forgotten the replica. Before that, it succeeds without an effect.
	_, _ = s.admin.try(replace(t, remove, "lookup3", "lookup4"))
	s.awaitVoters("lookup1", "lookup2")
	s.publishFirst()
	s.admin.eventually(findingKinds + " | grep number_of_voters")
	checkMessages()
}

func TestRecoveringFromQuorumLoss(t *testing.T) {
	s := newCluster(t)
	s.useVolumes(replicas...)
	checkMessages := s.publish("nsqd1")
	s.admin.run("lookupctl channel create invoices archive; lookupctl snapshot save earlier.snap")
	s.on("lookup2").powerOff()
	s.on("lookup3").powerOff()
	s.admin.prints("lookupctl channels invoices", "archive")
	s.admin.eventually(quorumIsLost)

	blocks := steps(t, "docs/emergencies.md#when-the-majority-is-lost-for-good", 3)
	// The survivor serves again while the operator compares the logs.
	for range runs() {
		s.on("lookup1").run(blocks[0])
		s.awaitOrders([]string{"lookup1"}, "nsqd1")
		s.publishFirst()
	}
	s.on("lookup1").run(blocks[1])
	s.awaitVoters("lookup1")
	s.publishFirst()
	s.on("lookup1").refuses(blocks[1])
	s.awaitOrders([]string{"lookup1"}, "nsqd1")
	s.admin.follow(blocks[2])
	s.awaitLookupds("lookup1")
	s.admin.fails(1, "lookupctl --addr lookup1 snapshot restore earlier.snap")
	s.admin.run("lookupctl --addr lookup1 snapshot restore --force earlier.snap")

	// A replica that returns with its old data stays out until its data path is emptied.
	s.on("lookup2").powerOn()
	s.on("lookup3").powerOn()
	for _, name := range replicas[1:] {
		s.on(name).run(mountVolume)
	}
	s.start("lookup2")
	s.admin.prints("curl -s -o /dev/null -w '%{http_code}' lookup2:4161/readyz", "503")
	s.awaitVoters("lookup1")
	empty := step(t, "docs/emergencies.md#losing-a-replica")
	s.on("lookup2").run(empty)
	s.on("lookup3").run(empty)
	s.awaitVoters(replicas...)
	s.admin.follow(blocks[2])
	s.awaitLookupds(replicas...)
	s.on("lookup1").refuses(blocks[1]) // Another recovery would split the cluster.
	s.admin.follow(step(t, "docs/emergencies.md#comparing-replicas"))
	s.admin.prints("lookupctl --addr lookup3 channels invoices", "archive")
	s.awaitOrders(replicas, "nsqd1")
	checkMessages()
}

// The survivor was added later, so the emptied machines would find only each other in their old -join.
func TestRecoveringFromASurvivorOutsideJoin(t *testing.T) {
	harness.Long(t)
	s := newCluster(t, "lookup4")
	all := []string{"lookup1", "lookup2", "lookup3", "lookup4"}
	s.configure("lookup4")
	s.start("lookup4")
	s.awaitVoters(all...)
	for _, name := range replicas {
		s.on(name).powerOff()
	}
	s.admin.eventually(replace(t, quorumIsLost, "lookup1", "lookup4"))
	s.on("lookup4").run(steps(t, "docs/emergencies.md#when-the-majority-is-lost-for-good", 3)[1])
	s.awaitVoters("lookup4")

	for _, name := range replicas {
		s.on(name).powerOn()
		s.on(name).addSettings(settingsAt(t, "docs/emergencies.md#when-the-majority-is-lost-for-good"))
		s.on(name).run(step(t, "docs/emergencies.md#losing-a-replica"))
	}
	s.awaitVoters(all...)
	s.keepBusy("nsqd1")
	s.awaitOrders(all, "nsqd1")
	s.publishFirst()
}

// mergeSteps returns the blocks that list the clusters, and that copy the topics into lookup1's.
func mergeSteps(t *testing.T) (list, copyTopics string) {
	t.Helper()
	blocks := steps(t, "docs/emergencies.md#split-brain-merging-two-clusters", 2)
	return blocks[0], blocks[1]
}

// emptyTogether stops the replicas, and then starts each with an empty data path.
func (s *site) emptyTogether(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.on(name).run("systemctl stop raftlookupd")
	}
	for _, name := range names {
		s.on(name).run(step(s.t, "docs/emergencies.md#losing-a-replica"))
	}
}

// Two machines are reinstalled, and start before they have their settings. lookup3 then has the last copy
// of the declared topics, but no leader, so the cluster to keep is one that lacks them.
func TestMergingWithTheLastCopy(t *testing.T) {
	s := newCluster(t)
	checkMessages := s.publish("nsqd1")
	s.admin.run("lookupctl channel create invoices archive billing")
	s.admin.prints("lookupctl --addr lookup3 channels invoices", "archive billing")
	reinstalled := []string{"lookup1", "lookup2"}
	for _, name := range reinstalled {
		s.on(name).run("cp /etc/default/raftlookupd settings")
		s.on(name).write("/etc/default/raftlookupd", "RAFTLOOKUPD_RAFT_TIMEOUT=1s\n")
	}
	s.emptyTogether(reinstalled...)
	s.admin.eventually("lookupctl --addr lookup1 channel create refunds audit")
	s.admin.eventually("lookupctl --addr lookup2 channel create returns ledger")
	s.admin.eventually(`lookupctl --addr lookup3 -o json status |
		jq -e '.findings[] | select(.what | contains("left behind")) | .do | split(";")[0] | contains("merge")'`)

	list, copyTopics := mergeSteps(t)
	s.admin.prints("{\n"+list+`} | jq -s '(map(.cluster_id) | unique | length), .[].leader' -c`,
		`3 "lookup1" "lookup2" ""`)
	for _, name := range reinstalled {
		s.on(name).run("cp settings /etc/default/raftlookupd")
	}
	s.on("lookup1").run("systemctl restart raftlookupd")
	s.admin.eventually("curl -fsS lookup1:4161/readyz")
	s.admin.follow(copyTopics)
	s.emptyTogether("lookup2", "lookup3")

	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("for t in invoices refunds returns; do lookupctl --addr lookup3 channels $t; done",
		"archive billing audit ledger")
	s.publishFirst()
	checkMessages()
}

// The old majority comes back after a recovery, and both clusters accept a write.
func TestEndingASplitBrain(t *testing.T) {
	t.Parallel()
	_, copyTopics := mergeSteps(t)
	t.Run("plain", func(t *testing.T) { testEndingASplitBrain(t, newCluster(t), copyTopics) })
	t.Run("secured", func(t *testing.T) {
		harness.Long(t)
		overTLS := replace(t, copyTopics, "lookup2", "https://lookup2", "lookup3", "https://lookup3")
		testEndingASplitBrain(t, newSecureCluster(t), overTLS)
	})
}

func testEndingASplitBrain(t *testing.T, s *site, copyTopics string) {
	checkMessages := s.publish("nsqd1")
	others := replicas[1:]
	for _, name := range others {
		s.on(name).powerOff()
	}
	s.admin.eventually(quorumIsLost)
	s.on("lookup1").run(steps(t, "docs/emergencies.md#when-the-majority-is-lost-for-good", 3)[1])
	for _, name := range others {
		s.on(name).powerOn()
		s.on(name).run(mountVolume)
	}
	s.start(others...)
	s.admin.eventually("lookupctl --addr lookup1 channel create invoices archive")
	s.admin.eventually("lookupctl --addr lookup2 channel create refunds audit")
	s.admin.eventually(findingKinds + " | grep split_brain")

	s.admin.follow(copyTopics)
	s.emptyTogether(others...)
	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("for t in invoices refunds; do lookupctl --addr lookup3 channels $t; done", "archive audit")
	s.admin.eventually("test -z \"$(" + findingKinds + " | grep split_brain)\"")
	checkMessages()
}

func TestOverlayListsNewNsqdsWithoutQuorum(t *testing.T) {
	s := newCluster(t, "nsqd2")
	s.on("lookup2").powerOff()
	s.on("lookup3").powerOff()
	s.startNsqd("nsqd2")
	s.awaitOrders([]string{"lookup1"}, "nsqd1", "nsqd2")
	const overlay = "curl -fsS -o /dev/null -w '%header{X-Raftlookup-Overlay}' lookup1:4161/lookup?topic=orders"
	s.admin.prints(overlay, "true")

	s.on("lookup2").powerOn()
	s.on("lookup3").powerOn()
	s.start("lookup2", "lookup3")
	s.awaitOrders(replicas, "nsqd1", "nsqd2")
	s.admin.prints(overlay, "")
}
