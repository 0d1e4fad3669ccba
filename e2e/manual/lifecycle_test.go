package manual

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// lifecycle is one cluster that goes through all the procedures, with its clients and its monitoring.
type lifecycle struct {
	*site
	// app runs the consumers, nsqadmin and Prometheus.
	app        *machine
	prometheus *prometheus
	// members lists the machines that run a replica.
	members []string
	// began is when the first replica started.
	began time.Time

	// published holds the messages of the topic orders that nsqd has acknowledged.
	published      []string
	stopPublishing func()
}

// TestLifecycle chains the manual's procedures on one cluster, whose machines run Debian and the real
// packages. After each procedure, a new consumer finds a new topic, no message is missing, every
// machine's timer takes another backup, and no alert has fired except for the loss of two machines.
func TestLifecycle(t *testing.T) {
	harness.Long(t)
	machines := []string{"lookup1", "lookup2", "lookup3", "lookup4"}
	s := newSiteWithDebian(t, machines, "lookup4", "app")
	l := &lifecycle{site: s, app: s.on("app"), members: replicas}
	l.prometheus = startPrometheus(l.app, machines...)
	s.startNsqlookupds(replicas...)
	l.startClients()

	l.migrate()
	l.scheduleBackups(replicas...)
	l.check("migrated")
	l.secure()
	l.check("secured")
	l.replaceAMachine()
	l.check("replaced")
	l.upgrade()
	l.check("upgraded")
	l.deleteAndUndo()
	l.check("undeleted")

	l.loseTwoMachines()
	l.recover()
	l.check("recovered", "RaftlookupdNoLeader")
	l.admin.prints("lookupctl channels ahead", "archive")
}

// lookupdFlags are the addresses of the three nsqlookupds. The clients keep them throughout.
const lookupdFlags = " -lookupd-http-address lookup1:4161 -lookupd-http-address lookup2:4161" +
	" -lookupd-http-address lookup3:4161"

// startClients starts or restarts nsqadmin, and the consumer and the publisher of the topic orders.
func (l *lifecycle) startClients(nsqadminFlags ...string) {
	l.t.Helper()
	l.app.addProgram(harness.Programs.NsqToFile, "/bin/nsq_to_file")
	l.app.addProgram(harness.Programs.Nsqadmin, "/bin/nsqadmin")
	l.app.startService("nsqadmin", "nsqadmin "+strings.Join(nsqadminFlags, " ")+lookupdFlags)
	l.consume("orders")
	l.publishOrders()
}

func (l *lifecycle) consume(topic string) {
	l.t.Helper()
	l.app.startService("consumer-"+topic, "env SSL_CERT_FILE=/etc/ca.pem nsq_to_file -output-dir . -channel billing"+
		" -sync-interval 200ms -consumer-opt lookupd_poll_interval,1s -consumer-opt lookupd_poll_timeout,5s"+
		" -topic "+topic+lookupdFlags)
}

func (l *lifecycle) publish(topic, message string) error {
	_, err := l.newClient("http", nil).do(http.MethodPost, "nsqd1:4151/pub?topic="+topic, message)
	return err
}

func (l *lifecycle) publishOrders() {
	l.stopPublishing = l.repeat(100*time.Millisecond, func() error {
		l.published = append(l.published, "order-"+strconv.Itoa(len(l.published)))
		return l.publish("orders", l.published[len(l.published)-1])
	})
}

func (l *lifecycle) awaitMessages(topic string, messages ...string) {
	l.t.Helper()
	dir := l.app.path("/var/lib/consumer-" + topic)
	await(l.t, func() error { return harness.ReadLines(dir).Includes(messages...) })
}

// drainOrders stops the publisher, and waits until the consumer has all its messages.
func (l *lifecycle) drainOrders() {
	l.t.Helper()
	l.stopPublishing()
	l.awaitMessages("orders", l.published...)
	l.t.Logf("the consumer has all %d messages", len(l.published))
}

// checkService checks the messages and the backups. The name must be new, because it names a topic.
func (l *lifecycle) checkService(name string) {
	l.t.Helper()
	l.consume(name)
	must(l.t, l.publish(name, "first"))
	l.awaitMessages(name, "first")
	l.app.run("systemctl stop consumer-" + name)
	l.drainOrders()
	l.publishOrders()

	for _, member := range l.members {
		l.on(member).run("touch checked")
	}
	for _, member := range l.members {
		l.on(member).eventually(`lookupctl snapshot inspect \
			"$(find /var/lib/raftlookupd-backup -name 'registry-*' -newer checked | sort | tail -n 1)"`)
	}
	l.prometheus.awaitScraped(l.members...)
}

// recentBackup selects the job if every replica knows of a backup from the last 30 s.
const recentBackup = `count by (job) (time() - min by (job) (raftlookupd_backup_last_timestamp_seconds) < 30)`

// check checks a healthy cluster after a procedure.
func (l *lifecycle) check(name string, fired ...string) {
	l.t.Helper()
	l.awaitVoters(l.members...)
	l.awaitOrders(l.members, "nsqd1")
	l.checkService(name)
	l.prometheus.prints(query(recentBackup), "raftlookupd")
	l.prometheus.awaitQuiet()
	l.prometheus.checkFired(fired...)
	l.admin.eventually("lookupctl verify")
	l.on("lookup1").run("raftlookupd config")
	l.t.Logf("%s after %s", name, time.Since(l.began).Round(time.Second))
}

func (l *lifecycle) migrate() {
	l.admin.run("lookupctl --addr lookup3 channel create ahead archive")
	l.configure(replicas...)
	l.on("lookup1").followAgain(installSteps(l.t).install)
	l.began = time.Now()
	l.admin.run(swapStep(l.t))
	l.admin.eventually(installSteps(l.t).check)
}

// scheduleBackups enables the timer, and makes it run every ten seconds instead of every hour.
func (l *lifecycle) scheduleBackups(names ...string) {
	l.t.Helper()
	l.awaitVoters(l.members...)
	for _, name := range names {
		l.on(name).write("/etc/systemd/system/raftlookupd-backup.timer.d/often.conf",
			"[Timer]\nOnCalendar=\nOnCalendar=*:*:0/10\nRandomizedDelaySec=0\nAccuracySec=1s\n")
		l.on(name).run("systemctl daemon-reload\n" + step(l.t, "docs/backups.md#scheduled-backups"))
	}
}

func (l *lifecycle) secure() {
	accept, require := tlsSettings(l.t)
	l.installCertificates()
	l.rollOut(accept)
	l.awaitVoters(replicas...)

	l.secureTimers()
	for _, file := range []string{"ca.pem", "admin.pem", "admin-key.pem"} {
		l.app.write("/etc/"+file, l.admin.read("/var/home/certs/"+file))
	}
	l.prometheus.trust("/etc/ca.pem")
	l.drainOrders()
	l.startClients("-http-client-tls-root-ca-file=/etc/ca.pem",
		"-http-client-tls-cert=/etc/admin.pem", "-http-client-tls-key=/etc/admin-key.pem")

	// nsqadmin, the consumer and Prometheus still use plain HTTP.
	const nsqadminLists = "curl -fsS app:4171/api/nodes | jq -e '.message == \"\" and (.nodes | length) == 1'\n"
	l.admin.run(step(l.t, "docs/tls.md#securing-a-running-cluster"))
	l.admin.eventually(nsqadminLists +
		"lookupctl -o json tls status --since 15s | jq -e '.safe_with_ca and (.safe | not)'")

	l.rollOut(require)
	l.awaitVoters(replicas...)
	l.admin.prints(plainRead, "308")
	l.admin.prints(anonymousWrite, "401")
	l.admin.eventually(nsqadminLists)
}

// addReplica installs a replica on a new machine of the secured cluster.
func (l *lifecycle) addReplica(name string) {
	l.t.Helper()
	l.configure(name)
	add := steps(l.t, "docs/tls.md#adding-a-replica", 3)
	l.admin.run(replace(l.t, add[0], "lookup4", name))
	l.makeCertificates(replace(l.t, add[1], "lookup4", name))
	l.on(name).run(add[2])
	l.members = slices.Sorted(slices.Values(append([]string{name}, l.members...)))
	l.scheduleBackups(name)
	l.admin.run(step(l.t, "docs/operations.md#adding-a-replica"))
}

// replaceAMachine replaces lookup3 with lookup4.
func (l *lifecycle) replaceAMachine() {
	l.addReplica("lookup4")
	l.awaitLookupds("lookup1", "lookup2", "lookup3", "lookup4")
	l.enableTimers("lookup3")
	for _, block := range steps(l.t, "docs/replacing.md#adding-all-new-replicas-first", 2) {
		l.admin.follow(replace(l.t, block, "lookup1 lookup2 lookup3", "lookup3"))
	}
	l.checkRetired("lookup3")
	l.lose("lookup3")
	l.admin.run("export LOOKUPCTL_ADDR=lookup1,lookup2,lookup4; lookupctl enroll --all")
	l.awaitLookupds(l.members...)
}

// upgrade rolls one replica back to the last release, and then upgrades all three to a later build of
// this tree. That build's template for the settings differs from both earlier ones.
func (l *lifecycle) upgrade() {
	l.admin.run(replace(l.t, step(l.t, "docs/upgrading.md#rollback"), "lookup3", "lookup4"))
	const versions = "lookupctl -o json status | jq '.members | map(.version) | unique | length'"
	l.admin.prints(versions, "2")
	for _, name := range l.members {
		l.on(name).run(`cp /etc/default/raftlookupd settings
			package=` + l.debian.current() + `
			dpkg-deb --raw-extract $package later
			sed -i '/^Version:/s/$/+1/' later/DEBIAN/control
			for file in $(find later -name raftlookupd.default -o -path '*/default/raftlookupd'); do
				echo '# A new comment.' >>$file
			done
			dpkg-deb -Znone --build later $package`)
	}
	l.admin.run(replace(l.t, step(l.t, "docs/upgrading.md#upgrading"), "lookup3", "lookup4"))
	l.admin.prints(versions, "1")
	for _, name := range l.members {
		l.on(name).run("dpkg-query --show raftlookupd | grep +1; cmp settings /etc/default/raftlookupd")
	}
}

func (l *lifecycle) deleteAndUndo() {
	l.admin.run("lookupctl channel create orders audit; lookupctl topic delete orders --skip-nsqds")
	l.admin.fails(1, "lookupctl lookup orders")
	l.admin.run(step(l.t, "docs/emergencies.md#who-deleted-it"))
	l.admin.run(step(l.t, "docs/backups.md#undoing-a-deletion-without-a-backup"))
	l.admin.prints("lookupctl channels orders", "audit billing")
}

// lose makes machines vanish, without closing their connections.
func (l *lifecycle) lose(names ...string) {
	l.t.Helper()
	for _, name := range names {
		l.on(name).setLink("down")
		l.on(name).powerOff()
	}
	l.members = slices.DeleteFunc(slices.Clone(l.members), func(name string) bool {
		return slices.Contains(names, name)
	})
}

// loseTwoMachines leaves the cluster without a quorum for at least two minutes. No other alert may even
// be pending meanwhile, so none would fire in a longer outage.
func (l *lifecycle) loseTwoMachines() {
	l.lose("lookup2", "lookup4")
	l.prometheus.prints(activeAlerts, "RaftlookupdNoLeader")
	// A replica that starts five times in ten minutes counts as crashing. An operator would not be that fast.
	end := time.Now().Add(max(2*time.Minute, time.Until(l.began.Add(10*time.Minute+10*time.Second))))
	stop := l.repeat(2*time.Second, func() error {
		alerts, err := l.prometheus.try(activeAlerts)
		if alerts != "RaftlookupdNoLeader\n" {
			err = errors.Join(err, fmt.Errorf("the active alerts are %q", alerts))
		}
		return err
	})
	l.checkService("outage")
	<-time.After(time.Until(end))
	l.checkService("long-outage")
	l.prometheus.prints(query(recentBackup), "") // The files are written, but no leader has confirmed them.
	stop()
	l.prometheus.checkFired("RaftlookupdNoLeader")
}

// recover rebuilds the cluster from lookup1, with two new machines.
func (l *lifecycle) recover() {
	blocks := steps(l.t, "docs/emergencies.md#when-the-majority-is-lost-for-good", 3)
	recovery, enroll := blocks[1], blocks[2]
	l.on("lookup1").run(recovery)
	l.awaitVoters("lookup1")
	l.on("lookup1").refuses(recovery)
	l.awaitOrders(l.members, "nsqd1")
	l.admin.run(enroll)
	l.awaitLookupds("lookup1")
	for _, name := range []string{"lookup2", "lookup3"} {
		l.on(name).setLink("up")
		l.on(name).powerOn()
		l.addReplica(name)
	}
	l.admin.run("export LOOKUPCTL_ADDR=lookup1,lookup2,lookup3\n" + enroll)
	l.awaitLookupds(replicas...)
}
