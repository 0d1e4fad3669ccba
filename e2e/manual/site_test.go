package manual

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

const workstation = "workstation"

// replicas are the machines of the cluster that the manual describes.
var replicas = []string{"lookup1", "lookup2", "lookup3"}

// spares are the machines that replace them.
var spares = []string{"lookup4", "lookup5", "lookup6"}

// site is a private network of machines that resolve each other's names.
type site struct {
	t        *testing.T
	lab      *netlab.Lab
	admin    *machine // admin is the operator's workstation.
	machines map[string]*machine
	hosts    string  // hosts is the content of /etc/hosts.
	debian   *debian // debian is nil unless a machine runs it.
	declared declaredTopics
}

// newSite boots a workstation, the three replica machines, nsqd1 and any others, without starting a
// service. It marks the test as parallel.
func newSite(t *testing.T, others ...string) *site {
	t.Helper()
	return newSiteWithDebian(t, nil, others...)
}

// newSiteWithDebian is like newSite, but some of the machines run a real Debian.
func newSiteWithDebian(t *testing.T, onDebian []string, others ...string) *site {
	t.Helper()
	s := &site{t: t, lab: harness.NewFleet(t, 0).Lab, machines: map[string]*machine{}}
	for _, program := range []string{"unshare", "nsenter", "setpriv", "curl", "jq"} {
		_, err := exec.LookPath(program)
		harness.Needs(t, err)
	}
	if len(onDebian) > 0 {
		s.debian = newDebian(t)
	}
	names := slices.Concat([]string{workstation, "nsqd1"}, replicas, others)
	s.hosts = "127.0.0.1 localhost\n"
	for _, name := range names {
		node, err := s.lab.Add(name)
		must(t, err)
		// A lab keeps its files, in a directory that every run of the same test uses.
		must(t, os.RemoveAll(node.Dir))
		must(t, os.Mkdir(node.Dir, 0o755))
		s.machines[name] = &machine{t: t, site: s, node: node, isDebian: slices.Contains(onDebian, name)}
		s.hosts += node.IP + " " + name + "\n"
	}
	s.admin = s.on(workstation)
	for _, name := range names {
		if !s.on(name).isDebian {
			s.on(name).provision()
		}
		s.on(name).powerOn()
		t.Cleanup(s.on(name).checkLogs)
	}
	return s
}

func (s *site) on(name string) *machine { return s.machines[name] }

// setHosts changes the names that all machines resolve.
func (s *site) setHosts(hosts string) {
	s.t.Helper()
	for _, m := range s.machines {
		own := ""
		if m.cloudHostname != "" {
			own = "127.0.1.1 " + m.cloudHostname + "\n"
		}
		m.write("/etc/hosts", hosts+own)
	}
}

// installation holds the steps of the installation guide.
type installation struct {
	install, start, check, nsqd string
	// settings is for every machine, and broadcast for one that nsqds do not know by its hostname.
	settings, broadcast string
}

func installSteps(t *testing.T) installation {
	t.Helper()
	blocks := steps(t, "docs/deploying.md#install", 4)
	lines := blocksAt(t, "docs/deploying.md#install", "ini")
	if len(lines) != 2 {
		t.Fatalf("the installation has %d ini blocks, but the test uses two", len(lines))
	}
	return installation{
		install:   blocks[0],
		start:     blocks[1],
		check:     blocks[2],
		nsqd:      strings.TrimSpace(blocks[3]),
		settings:  lines[0],
		broadcast: lines[1],
	}
}

// configure installs and configures raftlookupd on the machines, without starting it.
func (s *site) configure(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.on(name).run(installSteps(s.t).install)
		s.on(name).addSettings(installSteps(s.t).settings)
		if s.on(name).cloudHostname != "" {
			s.on(name).addSettings(replace(s.t, installSteps(s.t).broadcast, "lookup1", name))
		}
		// The tests share a few cores and can starve a replica, so use the longer -raft-timeout
		// that the manual recommends for machines that pause.
		s.on(name).addSettings("RAFTLOOKUPD_RAFT_TIMEOUT=1s\n")
	}
}

func (s *site) start(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.on(name).run(installSteps(s.t).start)
	}
}

// startCluster starts the configured replicas, and waits until they have formed a cluster.
func (s *site) startCluster() {
	s.t.Helper()
	s.start(replicas...)
	s.admin.eventually(installSteps(s.t).check)
	s.awaitVoters(replicas...)
}

// startNsqd starts an nsqd that is connected to all replicas and has the channel billing of the topic
// orders.
func (s *site) startNsqd(name string) {
	s.t.Helper()
	s.on(name).startService("nsqd", installSteps(s.t).nsqd)
	s.createOrders(name)
}

func (s *site) createOrders(nsqd string) {
	s.t.Helper()
	s.admin.eventually("curl -fsS -X POST " + nsqd + ":4151/topic/create?topic=orders")
	s.admin.run("curl -fsS -X POST '" + nsqd + ":4151/channel/create?topic=orders&channel=billing'")
}

// newCluster returns a site that runs the recommended deployment with one nsqd.
func newCluster(t *testing.T, others ...string) *site {
	t.Helper()
	s := newSite(t, others...)
	s.deploy()
	return s
}

// deploy starts the recommended deployment with one nsqd.
func (s *site) deploy() {
	s.t.Helper()
	s.configure(replicas...)
	s.startCluster()
	s.startNsqd("nsqd1")
	s.awaitOrders(replicas, "nsqd1")
	s.declareTopics("lookup1")
}

var timers = []string{"raftlookupd-backup.timer", "raftlookupd-enroll.timer"}

func (s *site) enableTimers(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.on(name).run("systemctl enable --now " + strings.Join(timers, " "))
	}
}

// checkRetired checks that the machines run neither a replica nor its timers.
func (s *site) checkRetired(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.on(name).run("! systemctl is-active raftlookupd")
		for _, timer := range timers {
			if _, err := s.on(name).try("systemctl is-enabled " + timer); err == nil {
				s.t.Errorf("%s is still enabled on %s", timer, name)
			}
		}
	}
}

// mountVolume makes the data path a mount point, as the manual allows. It lasts until the power is cut.
const mountVolume = "mount --bind /var/lib/raftlookupd /var/lib/raftlookupd"

// useVolumes restarts the replicas one at a time, each with its data path as a mount point.
func (s *site) useVolumes(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.on(name).run("systemctl stop raftlookupd; " + mountVolume)
		s.start(name)
		s.awaitVoters(replicas...)
	}
}

// awaitVoters waits until each named replica is ready, and sees exactly these replicas as healthy voters.
func (s *site) awaitVoters(names ...string) {
	s.t.Helper()
	const filter = `.ready, .leader != "", .voting.able, (.members | map(.name) | sort | .[])`
	var members []string
	for _, name := range names {
		members = append(members, s.on(name).hostname())
	}
	slices.Sort(members)
	s.awaitAll(names, "status", filter, fmt.Sprintf("true true %d %s", len(names), strings.Join(members, " ")))
}

// awaitOrders waits until each lookupd lists the channel billing and exactly these nsqds for orders.
func (s *site) awaitOrders(lookupds []string, nsqds ...string) {
	s.t.Helper()
	const filter = `(.channels[] | select(. == "billing")), (.producers | map(.broadcast_address) | sort | .[])`
	s.awaitAll(lookupds, "lookup orders", filter, "billing "+strings.Join(nsqds, " "))
}

// awaitAll waits until a lookupctl command, passed through a jq filter, prints want for every host.
func (s *site) awaitAll(hosts []string, command, filter, want string) {
	s.t.Helper()
	script := fmt.Sprintf("for h in %s; do lookupctl --addr $h -o json %s; done | jq -r '%s'",
		strings.Join(hosts, " "), command, filter)
	s.admin.prints(script, strings.Join(slices.Repeat([]string{want}, len(hosts)), " "))
}

// awaitLookupds waits until nsqd1 is configured with exactly these lookupd hosts.
func (s *site) awaitLookupds(hosts ...string) {
	s.t.Helper()
	s.admin.prints("curl -fsS nsqd1:4151/config/nsqlookupd_tcp_addresses | jq -r 'sort | .[]'",
		strings.Join(hosts, ":4160 ")+":4160")
}

// pid returns the process ID of a machine's replica, which changes when the replica restarts.
func (s *site) pid(name string) string {
	s.t.Helper()
	return s.on(name).read("/var/run/raftlookupd.pid")
}
