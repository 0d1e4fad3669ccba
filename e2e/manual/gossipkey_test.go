package manual

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
)

// gossipKeySteps returns the block that installs a key, the line of settings, and the restart loop.
func gossipKeySteps(t *testing.T) (install, setting, loop string) {
	t.Helper()
	blocks := steps(t, "docs/operations.md#adding-or-removing-a-gossip-key", 2)
	return blocks[0], settingsAt(t, "docs/operations.md#adding-or-removing-a-gossip-key"), blocks[1]
}

// setGossipKey installs a key and adds its setting, which it returns. It restarts no replica.
func (s *site) setGossipKey() (setting string) {
	s.t.Helper()
	install, setting, _ := gossipKeySteps(s.t)
	s.admin.run("umask 022\n" + install)
	s.admin.keeps([]string{"/var/home/gossip.key", "/etc/raftlookupd"}, install, func() { s.admin.run(install) })
	s.admin.prints("stat -c %a gossip.key", "600")
	logscan.Keep(s.admin.read("/var/home/gossip.key"))
	for _, name := range replicas {
		s.on(name).addSettings(setting)
		s.on(name).run("raftlookupd config")
	}
	return setting
}

// rollOutGossipKey runs the restart loop under traffic. It pauses after the first replica until gossip
// has lost that replica.
func (s *site) rollOutGossipKey() {
	s.t.Helper()
	_, _, loop := gossipKeySteps(s.t)
	on := func(names string) string { return replace(s.t, loop, "lookup1 lookup2 lookup3", names) }
	tr, stop := s.startTraffic()
	tr.whileRestarting(func() {
		s.admin.run(on("lookup1"))
		s.awaitAll([]string{"lookup2"}, "members", `.members[] | select(.name == "lookup1").health`, "not in gossip")
		s.admin.run("lookupctl channel create meanwhile archive")
		s.publishFirst()
		s.admin.run(on("lookup2 lookup3"))
	})
	stop()
	s.publishFirst()
	s.admin.eventually("lookupctl doctor")

	// While a replica is down, the loop restarts no other.
	s.on("lookup3").run("systemctl stop raftlookupd")
	s.admin.refuses(loop)
}

func TestAddingAGossipKey(t *testing.T) {
	harness.Long(t)
	s := newCluster(t)
	s.setGossipKey()
	s.rollOutGossipKey()
}

func TestRemovingAGossipKey(t *testing.T) {
	harness.Long(t)
	s := newSite(t)
	s.configure(replicas...)
	setting := s.setGossipKey()
	s.startCluster()
	s.startNsqd("nsqd1")
	s.awaitOrders(replicas, "nsqd1")
	s.declareTopics("lookup1")

	const file = "/etc/default/raftlookupd"
	for _, name := range replicas {
		s.on(name).write(file, strings.Replace(s.on(name).read(file), setting, "", 1))
	}
	s.rollOutGossipKey()
}
