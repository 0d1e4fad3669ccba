package manual

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// startConsumer starts a consumer of the channel billing, which logs to /var/log/NAME.log. It returns a
// script that prints the messages that the consumer has received.
func (m *machine) startConsumer(name, topic string, options ...string) (received string) {
	m.t.Helper()
	m.addProgram(harness.Programs.NsqToFile, "/bin/nsq_to_file")
	m.startService(name, fmt.Sprintf("nsq_to_file -topic %s -channel billing -lookupd-http-address lookup1:4161 "+
		"-output-dir . -sync-interval 200ms -consumer-opt %s", topic, strings.Join(options, " -consumer-opt ")))
	return "find /var/lib/" + name + " -name '*.log' -exec cat {} +"
}

func TestConsumersCannotResolveAnNsqd(t *testing.T) {
	harness.Long(t)
	s := newCluster(t, "nsqd2", "nsqd3", "app")
	// The broadcast address of nsqd3 differs from its hostname.
	s.on("nsqd3").run("sed -i 's/nsqd3/nsqd3.example.com &/' /etc/hosts")
	s.on("nsqd3").startService("nsqd", installSteps(t).nsqd+" -broadcast-address=$(hostname -f)")
	s.admin.eventually("curl -fsS -d qualified nsqd3:4151/pub?topic=qualified")
	s.awaitAll(replicas, "lookup qualified", ".producers[] | .hostname, .broadcast_address", "nsqd3 nsqd3.example.com")
	app := s.on("app")
	app.run("sed -i /nsqd/d /etc/hosts")
	app.fails(6, "curl -sS nsqd1:4151/ping")
	const often = "lookupd_poll_interval,1s"
	received := app.startConsumer("plain", "orders", often)
	s.admin.run("curl -fsS -d one nsqd1:4151/pub?topic=orders")
	app.eventually("grep 'error connecting to nsqd.*nsqd1:4150' /var/log/plain.log")
	app.prints(received, "")

	pid := s.on("nsqd1").read("/var/run/nsqd.pid")
	s.admin.run("ln -s /var/cache/current/raftlookupd /usr/local/bin")
	const link = "docs/emergencies.md#consumers-cannot-resolve-an-nsqds-hostname"
	blocks := steps(t, "docs/emergencies.md#consumers-cannot-resolve-an-nsqds-hostname", 2)
	const example = `"nsqd1.example.com" = "10.0.0.11"`
	mapAddresses := func() {
		file := replace(t, blocksAt(t, link, "toml")[0], example, s.admin.run(blocks[0]))
		s.admin.write("/var/home/nsqds.toml", file+"# A correction.\n")
		s.admin.follow(blocks[1])
	}
	mapAddresses()
	s.rollOut(settingsAt(t, link))
	s.awaitVoters(replicas...)
	app.prints(received, "one")
	app.prints(app.startConsumer("qualified", "qualified", often), "qualified")
	s.on("lookup1").prints("curl -fsS '[::1]:4161/lookup?topic=orders' | jq -r '.producers[].broadcast_address'",
		s.on("nsqd1").node.IP)
	if s.on("nsqd1").read("/var/run/nsqd.pid") != pid {
		t.Error("the nsqd has restarted")
	}
	// Lookups are now translated, but the recipe still finds the announced addresses.
	s.admin.followAgain(blocks...)

	// A later nsqd needs only another run. With TLS, it also needs its address in its certificate.
	nsqd2 := s.on("nsqd2")
	startWithTLS := func(names string, flags ...string) {
		s.admin.run("lookupctl tls init " + names)
		nsqd2.write("/etc/nsqd.pem", s.admin.run("cat certs/nsqd2.pem certs/nsqd2-key.pem"))
		nsqd2.startService("nsqd", installSteps(t).nsqd+" -tls-cert /etc/nsqd.pem -tls-key /etc/nsqd.pem "+
			strings.Join(flags, " "))
	}
	startWithTLS("nsqd2")
	s.admin.eventually("curl -fsS -d two nsqd2:4151/pub?topic=secret")
	s.awaitAll(replicas, "nodes", ".producers | length", "3")
	mapAddresses()
	app.write("/etc/ca.pem", s.admin.read("/var/home/certs/ca.pem"))
	received = app.startConsumer("tls", "secret", often, "tls_v1,true", "tls_root_ca_file,/etc/ca.pem")
	app.eventually("grep '" + nsqd2.node.IP + ":4150.*x509' /var/log/tls.log")
	startWithTLS("nsqd2," + nsqd2.node.IP)
	app.prints(received, "two")

	// -broadcast-address needs no entry in the file.
	s.on("nsqd1").startService("nsqd", installSteps(t).nsqd+" -broadcast-address "+s.on("nsqd1").node.IP)
	for _, name := range replicas {
		s.on(name).run("sed -i /nsqd1/d /etc/raftlookupd/nsqds.toml; systemctl reload raftlookupd")
	}
	s.admin.eventually("curl -fsS -d three nsqd1:4151/pub?topic=direct")
	app.prints(app.startConsumer("direct", "direct", often), "three")
}

func TestAFirstMessageWaitsForAPoll(t *testing.T) {
	harness.Long(t)
	s := newCluster(t, "nsqd0", "nsqd2")
	s.startNsqd("nsqd2")
	// Nothing listens at the HTTP port that the first nsqd of the list announces.
	s.on("nsqd0").startService("nsqd", installSteps(t).nsqd+" -broadcast-http-port 1")
	s.awaitAll(replicas, "nodes", ".producers[].node", "nsqd0:1 nsqd1:4151 nsqd2:4151")
	s.awaitOrders(replicas, "nsqd1", "nsqd2")
	s.admin.run("lookupctl channel create invoices billing; lookupctl channel create invoices audit")
	const nsqds = ".producers | length"
	s.awaitAll(replicas, "lookup invoices", nsqds, "0")

	s.admin.follow(step(t, "docs/emergencies.md#a-topics-first-message-is-late"))
	s.awaitAll(replicas, "lookup invoices", nsqds, "2")

	// This consumer polls only once during the test, and does so before the first message.
	received := s.on("nsqd1").startConsumer("consumer", "invoices", "lookupd_poll_interval,5m")
	for _, nsqd := range []string{"nsqd1", "nsqd2"} {
		s.admin.prints("curl -fsS '"+nsqd+":4151/stats?format=json&topic=invoices' | "+
			"jq -r '.topics[].channels[] | .channel_name, .client_count'", "audit 0 billing 1")
		s.admin.run("curl -fsS -d " + nsqd + " " + nsqd + ":4151/pub?topic=invoices")
	}
	s.on("nsqd1").prints(received+" | sort", "nsqd1 nsqd2")
}
