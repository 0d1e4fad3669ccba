package manual

import (
	"strings"
	"testing"
)

func TestDeclaringTopics(t *testing.T) {
	s := newSite(t)
	s.configure(replicas...)
	s.startCluster()

	s.admin.write("/var/home/topics.toml", blocksAt(t, "docs/topics.md#declare-them-in-a-file", "toml")[0])
	blocks := steps(t, "docs/topics.md#declare-them-in-a-file", 2)
	s.admin.follow(blocks[0])
	s.admin.run("lookupctl export | diff - topics.toml")
	s.admin.follow(blocks[1])

	// apply keeps an undeclared channel, the drift check reports it, and --prune deletes it.
	s.admin.run("lookupctl channel create clicks count")
	s.admin.run(blocks[0])
	s.admin.fails(3, blocks[1])
	s.admin.run(replace(t, blocks[1], " --dry-run", ""))
	s.admin.run(blocks[1])

	// An nsqd that got a message before it knew any lookupd receives the declared channel later.
	s.on("nsqd1").startService("nsqd", "nsqd")
	s.admin.eventually("curl -fsS -d early nsqd1:4151/pub?topic=orders.eu")
	const channels = `curl -fsS 'nsqd1:4151/stats?format=json' | jq -r '.topics[].channels[] | .channel_name, .depth'`
	s.admin.prints(channels, "")
	s.admin.run("lookupctl enroll nsqd1:4151")
	s.admin.prints(channels, "billing 1")

	s.admin.fails(1, "lookupctl apply -f - --prune <<<'[topics]'")
	s.admin.prints("lookupctl topics", "orders.eu")
}

func TestLongPolling(t *testing.T) {
	s := newCluster(t)
	index := s.admin.run("curl -fsS -o /dev/null -w '%header{X-Raftlookup-Index}' lookup1:4161/lookup?topic=orders")
	poll := replace(t, step(t, "docs/reads.md#long-polling"), "index=7", "index="+index)
	response := s.admin.run("{\n" + poll + "} & lookupctl channel create orders audit >/dev/null; wait $!")
	if !strings.Contains(response, `"audit"`) {
		t.Errorf("the long poll did not return the new channel:\n%s", response)
	}
	s.admin.followAgain(poll)
}

func TestZonesAndNAT(t *testing.T) {
	s := newSite(t, "nsqd2", "outside")
	only := func(name string) string { return s.on(name).node.IP + "/32" }
	networks := replace(t, blocksAt(t, "docs/zones.md#the-networks-file", "toml")[0],
		"10.1.0.0/16", only("nsqd1"), "10.2.0.0/16", only("nsqd2"), "203.0.113.0/24", only("outside"))
	s.configure(replicas...)
	for _, name := range replicas {
		s.on(name).write("/etc/networks.toml", networks)
		s.on(name).run("echo RAFTLOOKUPD_NETWORKS_FILE=/etc/networks.toml >>/etc/default/raftlookupd")
	}
	s.startCluster()
	s.startNsqd("nsqd1")
	s.startNsqd("nsqd2")
	s.awaitOrders(replicas, "nsqd1", "nsqd2")

	const addresses = ` | jq -r '.producers[] | "\(.broadcast_address):\(.tcp_port):\(.http_port)"'`
	nearest := strings.TrimSpace(step(t, "docs/zones.md#using-nearest")) + addresses
	s.admin.prints(nearest, "nsqd2:4150:4151")
	s.admin.prints(replace(t, nearest, "&nearest=1", ""), "nsqd2:4150:4151 nsqd1:4150:4151")
	s.on("nsqd1").prints(replace(t, nearest, "&zone=b", ""), "nsqd1:4150:4151")
	s.on("outside").prints("curl -fsS lookup1:4161/lookup?topic=orders"+addresses+" | sort",
		"nsq.example.com:14150:14151 nsqd2:4150:4151")
}
