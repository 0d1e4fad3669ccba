package manual

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestInstallingTwice repeats the installation after the operator has changed a setting.
func TestInstallingTwice(t *testing.T) {
	harness.Long(t)
	alsoInTheCloud(t, nil, testInstallingTwice)
}

func testInstallingTwice(t *testing.T, s *site) {
	s.deploy()
	install := installSteps(t)
	s.setting("RAFTLOOKUPD_JOIN", "lookup1,lookup2", "lookup3")
	s.on("lookup3").followAgain(install.install, install.start)
	s.awaitVoters(replicas...)
	s.admin.followAgain(install.check)
	s.on("lookup3").follow(step(t, "docs/deploying.md#nsqds-that-follow-the-replicas"))
	s.on("lookup3").run("systemctl start raftlookupd-enroll")
	s.awaitLookupds(replicas...)
	s.admin.eventually("lookupctl verify")
}

func TestLocalFailover(t *testing.T) {
	m := newSite(t).on("lookup1")
	m.write("/var/home/deploy/cluster.sh", harness.ReadFile(t, repoRoot+"/deploy/cluster.sh"))
	m.run("ln -s /usr/local/bin bin; ln -s /var/cache/current/raftlookupd bin")

	// The script must start nothing while another replica has r1's ports, even one that is not ready.
	m.startService("other", "/var/home/bin/raftlookupd -data-path /var/lib/other -join 127.0.0.1:4173")
	m.eventually("bin/raftlookupd healthcheck http://127.0.0.1:4161/livez")
	m.fails(1, "bash deploy/cluster.sh 2>refusal")
	m.run("cat refusal; test ! -e data; grep -q 'in use by another lookupd' refusal")
	m.run("systemctl stop other")

	m.startService("cluster", "bash /var/home/deploy/cluster.sh -raft-timeout 1s")
	// Until the script has announced the cluster, it takes an exit for a failed start and stops all replicas.
	m.prints("grep -c '^Three replicas are running' /var/log/cluster.log", "1")
	m.prints("lookupctl -o json status | jq .voting.able", "3")

	blocks := steps(t, "docs/cluster.md#try-a-failover", 2)
	m.startService("nsqd", strings.ReplaceAll(replace(t, blocks[0], "/tmp", "."), "\\\n", ""))
	m.prints("lookupctl -o json nodes | jq '.producers | length'", "1")
	// The operator's shell may be set up for another cluster, which the block must leave alone.
	m.followOnce("export LOOKUPCTL_ADDR=lookup2 LOOKUPCTL_CACERT=other.pem LOOKUPCTL_TOKEN_FILE=other.token\n" +
		blocks[1])
	m.prints(`lookupctl -o json status | jq '.voting.able, (.leader | IN("r1", "r2"))'`, "2 true")
	m.prints("lookupctl -o json lookup greetings | jq '.producers | length'", "1")
}

func TestRestarts(t *testing.T) {
	s := newCluster(t)
	s.admin.follow(step(t, "docs/operations.md#checking-the-cluster"))

	before := map[string]string{}
	for _, name := range replicas {
		before[name] = s.pid(name)
	}
	tr, stop := s.startTraffic()
	tr.restart(step(t, "docs/operations.md#rolling-restart-and-upgrade"))
	stop()
	for _, name := range replicas {
		if s.pid(name) == before[name] {
			t.Errorf("the rolling restart skipped %s", name)
		}
	}

	// After a full stop, one replica serves nothing, and a quorum has lost nothing.
	s.admin.run("lookupctl channel create invoices archive")
	s.admin.run("for h in lookup1 lookup2 lookup3; do ssh $h systemctl stop raftlookupd; done")
	s.start("lookup3")
	s.admin.prints("curl -s -o /dev/null -w '%{http_code}' lookup3:4161/topics", "503")
	s.start("lookup1", "lookup2")
	s.awaitVoters(replicas...)
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("lookupctl channels invoices", "archive")
}

func TestResizing(t *testing.T) {
	s := newCluster(t, "lookup4", "lookup5")

	s.configure("lookup4")
	s.start("lookup4")
	s.on("lookup4").follow(step(t, "docs/replacing.md#autoscaling-groups"))
	s.awaitVoters("lookup1", "lookup2", "lookup3", "lookup4")
	s.admin.follow(step(t, "docs/operations.md#adding-a-replica"))
	s.awaitLookupds("lookup1", "lookup2", "lookup3", "lookup4")

	s.on("lookup5").run("ln -s /var/cache/current/raftlookupd /usr/local/bin")
	s.start("lookup5")
	s.awaitVoters("lookup5")
	s.admin.follow(step(t, "docs/operations.md#joining-a-replica-that-is-already-running"))
	s.awaitVoters("lookup1", "lookup2", "lookup3", "lookup4", "lookup5")
	s.awaitOrders([]string{"lookup4", "lookup5"}, "nsqd1")

	remove := steps(t, "docs/operations.md#removing-a-replica", 2)
	s.admin.followOnce(remove[0])
	s.admin.follow(remove[1])
	s.on("lookup5").fails(1, "systemctl is-active raftlookupd")
	s.admin.run(replace(t, remove[0]+remove[1], "lookup5", "lookup4"))
	s.awaitVoters(replicas...)
}

// lookup1 has the only copy of the declared topics, and the operator sends join to it instead of the new replica.
func TestGrowingAfterAReversedJoin(t *testing.T) {
	s := newSite(t)
	for _, name := range replicas {
		s.on(name).run(installSteps(t).install)
		s.on(name).addSettings("RAFTLOOKUPD_RAFT_TIMEOUT=1s\n")
		s.start(name)
		s.awaitVoters(name)
	}
	s.on("nsqd1").startService("nsqd", "nsqd -lookupd-tcp-address lookup1:4160")
	s.createOrders("nsqd1")
	s.declareTopics("lookup1")
	declared := strings.Join(s.declared.unused, " ")
	checkMessages := s.publish("nsqd1")

	// lookup1 refuses first as a standalone replica, and then as one of two.
	firstCommand := regexp.MustCompile(`JOIN_REFUSED.*?(lookupctl [^;]*)`)
	for i, name := range replicas[1:] {
		refusal := s.admin.run("! lookupctl --addr lookup1 join " + name + " 2>&1")
		advice := firstCommand.FindStringSubmatch(refusal)
		if advice == nil {
			t.Fatalf("join advises no command: %s", refusal)
		}
		s.admin.run(replace(t, advice[1], "NEW_REPLICA", name))
		s.awaitVoters(replicas[:i+2]...)
	}

	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints("for t in "+declared+"; do lookupctl --addr lookup3 channels $t; done | grep -cx kept",
		fmt.Sprint(len(s.declared.unused)))
	s.publishFirst()
	checkMessages()
}

func TestRunningAReader(t *testing.T) {
	readers := []string{"lookup4", "lookup5"}
	s := newCluster(t, readers...)
	s.configure(readers...)
	for _, name := range readers {
		s.on(name).addSettings(settingsAt(t, "docs/operations.md#running-a-reader"))
	}
	all := slices.Concat(replicas, readers)
	s.setting("RAFTLOOKUPD_JOIN", strings.Join(all, ","), all...)
	s.start(readers...)
	s.awaitAll(readers, "status", ".ready, .role, .voting.able", "true reader 3")
	s.awaitOrders(readers, "nsqd1")

	s.on("lookup1").run("systemctl start raftlookupd-enroll")
	s.awaitLookupds(replicas...)
	s.admin.run("lookupctl enroll --all")
	s.awaitLookupds(all...)

	remove := steps(t, "docs/operations.md#removing-a-replica", 2)
	s.admin.run(remove[0] + remove[1])
	s.on("lookup4").run("systemctl stop raftlookupd")
	s.admin.eventually("lookupctl remove lookup4")
	s.awaitVoters(replicas...)
}

// publishers prints 0 if nsqd1 is drained, and 1 if publishers are sent to it.
const publishers = "curl -fsS 'lookup1:4161/publishers?topic=orders' | grep -c nsqd1 || true"

func TestDrainingAnNsqd(t *testing.T) {
	s := newCluster(t)
	drain := steps(t, "docs/operations.md#stopping-an-nsqd", 3)
	s.admin.follow(drain[0])
	s.admin.prints(publishers, "0")
	s.awaitOrders(replicas, "nsqd1")

	// The nsqd lacks the channel audit, as if it had been stopped when the channel was declared.
	const audit = "curl -fsS 'nsqd1:4151/stats?format=json&topic=orders' | grep -c audit || true"
	s.admin.write("/var/home/topics.toml", blocksAt(t, "docs/topics.md#declare-them-in-a-file", "toml")[0])
	s.admin.run("lookupctl apply -f topics.toml --skip-nsqds")
	s.admin.prints(audit, "0")
	s.admin.follow(drain[1])
	s.admin.prints(audit, "1")
	s.admin.follow(drain[2])
	s.admin.prints(publishers, "1")

	const offline = "lookupctl nodes --offline | grep -c nsqd1 || true"
	s.on("nsqd1").run("systemctl stop nsqd")
	s.admin.prints(offline, "1")
	s.declared.nsqd = ""
	s.admin.follow(step(t, "docs/operations.md#retiring-an-nsqd-that-has-already-stopped"))
	s.admin.prints(offline, "0")
}

func TestBackupAndRestore(t *testing.T) {
	s := newCluster(t, "lookup4")
	s.useVolumes(replicas...)
	checkMessages := s.publish("nsqd1")
	s.admin.run("lookupctl channel create invoices archive")
	s.admin.run("lookupctl drain nsqd1:4151")
	s.admin.followOnce(step(t, "docs/backups.md#taking-a-backup"))
	s.on("lookup1").follow(step(t, "docs/backups.md#scheduled-backups"))
	s.on("lookup1").run("for f in /var/lib/raftlookupd-backup/*.snap; do lookupctl snapshot inspect $f; done")

	copyOff := step(t, "docs/backups.md#copying-snapshots-to-another-machine")
	s.admin.fails(2, replace(t, copyOff, "lookup1", "lookup2")) // It has no snapshots.
	s.admin.follow(copyOff)
	s.admin.run("for f in backups/lookup1/*.snap; do lookupctl snapshot inspect $f; done")
	s.admin.prints("stat -c %a backups/lookup1/*.snap | uniq", "600")

	// A restore brings back invoices. Only --prune removes the typo, and it keeps the topic that an nsqd holds.
	s.admin.run("lookupctl topic delete invoices; lookupctl topic create invocies")
	s.admin.run("curl -fsS -X POST nsqd1:4151/topic/create?topic=refunds")
	s.admin.prints(otherTopics, "invocies orders refunds")
	restoring := steps(t, "docs/backups.md#restoring", 2)
	preview, restore := restoring[0], restoring[1]
	s.admin.follow(preview)
	s.admin.prints(otherTopics, "invocies orders refunds")
	s.admin.follow(restore)
	s.admin.prints(otherTopics, "invocies invoices orders refunds")
	s.admin.run(replace(t, restore, "snapshot restore", "snapshot restore --prune"))
	s.admin.prints(otherTopics+"; lookupctl channels invoices", "invoices orders refunds archive")

	s.admin.run("lookupctl topic delete invoices; lookupctl topic create receipts")
	s.admin.follow(step(t, "docs/backups.md#restoring-chosen-topics"))
	s.admin.prints(otherTopics+"; lookupctl channels invoices", "invoices orders receipts refunds archive")

	s.admin.run("lookupctl topic delete orders --skip-nsqds")
	history := s.admin.run(step(t, "docs/emergencies.md#who-deleted-it"))
	if !strings.Contains(history, s.admin.node.IP) || !strings.Contains(history, "nsqd1") {
		t.Errorf("the history does not name both the workstation and the nsqd:\n%s", history)
	}
	s.admin.followAgain(step(t, "docs/emergencies.md#who-deleted-it"))
	s.admin.follow(step(t, "docs/backups.md#undoing-a-deletion-without-a-backup"))
	s.awaitOrders(replicas, "nsqd1")
	s.admin.prints(publishers, "0")

	s.admin.run(`for h in lookup1 lookup2 lookup3; do
		ssh $h "systemctl stop raftlookupd && rm -r /var/lib/raftlookupd/*"
	done`)
	// In the new cluster, lookup4 takes the place of lookup3.
	rebuilt := []string{"lookup1", "lookup2", "lookup4"}
	s.configure("lookup4")
	s.setting("RAFTLOOKUPD_JOIN", strings.Join(rebuilt, ","), rebuilt...)
	s.start(rebuilt...)
	s.admin.run("export LOOKUPCTL_ADDR=" + strings.Join(rebuilt, ","))
	s.awaitVoters(rebuilt...)
	s.admin.fails(1, restore)
	intoNew := steps(t, "docs/backups.md#restoring-into-a-new-cluster", 2)
	s.admin.follow(intoNew[0])
	s.awaitOrders(rebuilt, "nsqd1")
	s.admin.follow(intoNew[1])
	s.awaitLookupds(rebuilt...)
	s.admin.prints(publishers, "1") // The drain is not restored.
	s.admin.prints("lookupctl channels invoices", "archive")
	checkMessages()
}

func TestBackupOfAReplicaWithoutLoopback(t *testing.T) {
	m := newSite(t).on("lookup1")
	m.run(`echo RAFTLOOKUPD_HTTP_ADDRESS=` + m.node.IP + `:4161 >>/etc/default/raftlookupd
		ln -s /var/cache/current/raftlookupd /usr/local/bin; systemctl start raftlookupd`)
	m.eventually("lookupctl --addr lookup1 topic create orders")
	m.fails(1, "systemctl start raftlookupd-backup")
	m.run("echo LOOKUPCTL_ADDR=lookup1:4161 >>/etc/default/raftlookupd; systemctl start raftlookupd-backup")
}

func TestBackupsOnAFullVolume(t *testing.T) {
	m := newSite(t).on("lookup1")
	m.run(`ln -s /var/cache/current/raftlookupd /usr/local/bin; systemctl start raftlookupd
		mkdir /var/lib/raftlookupd-backup; mount -t tmpfs -o size=16k none /var/lib/raftlookupd-backup`)
	m.eventually("lookupctl topic create orders")
	// Each snapshot takes a page of 4 KiB.
	const backUp = "systemctl start raftlookupd-backup\n"
	const count = "ls -A /var/lib/raftlookupd-backup | wc -l"
	m.run(strings.Repeat(backUp, 5))
	m.prints(count, "4")
	m.run("echo BACKUP_KEEP=1 >>/etc/default/raftlookupd\n" + backUp)
	m.prints(count, "1")

	const last = "lookupctl -o json status | jq -er .last_backup"
	before := m.run(last)
	m.run("head -c 12k /dev/zero >/var/lib/raftlookupd-backup/other")
	m.fails(1, backUp)
	m.run("lookupctl snapshot inspect /var/lib/raftlookupd-backup/*.snap")
	m.prints(last, strings.TrimSpace(before))
}

func TestUpgradeAndRollback(t *testing.T) {
	s := newSite(t)
	old := strings.TrimPrefix(harness.LastRelease, "v")
	s.configure(replicas...)
	for _, name := range replicas {
		s.on(name).addProgram(harness.BuildLastRelease(t), "/var/cache/"+old+"/raftlookupd")
		s.on(name).run("apt install ./raftlookupd_" + old + "_amd64.deb")
	}
	s.startCluster()
	s.startNsqd("nsqd1")
	s.awaitOrders(replicas, "nsqd1")
	s.declareTopics("lookup1")

	const running = `for h in lookup1 lookup2 lookup3; do
		ssh $h 'basename $(dirname $(readlink /proc/$(cat /var/run/raftlookupd.pid)/exe))'
	done`
	tr, _ := s.startTraffic()
	tr.restart(step(t, "docs/upgrading.md#upgrading"))
	s.admin.prints(running, "current current current")
	s.admin.eventually("lookupctl verify")
	tr.restart(step(t, "docs/upgrading.md#rollback"))
	s.admin.prints(running, "current current "+old)
	s.admin.eventually("lookupctl verify")
}

func TestDeletingAChannel(t *testing.T) {
	s := newCluster(t)
	blocks := steps(t, "docs/topics.md#deleting-a-channel-or-a-topic", 2)
	const audit = "curl -fsS 'nsqd1:4151/stats?format=json&topic=orders' | grep -c audit || true"
	s.admin.run("lookupctl channel create orders audit")
	s.admin.eventually("lookupctl -o json channels orders | jq -e '.states | all(.nsqds == 1)'")
	s.admin.follow(blocks[0])
	s.admin.prints(audit, "1")
	s.admin.follow(blocks[1])
	s.admin.prints(audit, "0")
}
