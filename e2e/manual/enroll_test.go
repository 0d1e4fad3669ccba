package manual

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// sharedName is the DNS name of the running replicas.
const sharedName = "lookup.example.com"

// pointSharedName makes sharedName resolve to these machines.
func (s *site) pointSharedName(names ...string) {
	hosts := s.hosts
	for _, name := range names {
		hosts += s.on(name).node.IP + " " + sharedName + "\n"
	}
	s.setHosts(hosts)
}

// consume starts a consumer that discovers its nsqds through a lookupd. The returned function waits
// until it has received exactly that many distinct messages.
func (s *site) consume(topic, channel, lookupd string) (await func(count int)) {
	s.t.Helper()
	m, name := s.on("nsqd1"), topic+"-"+channel
	m.addProgram(harness.Program("nsq_to_file"), "/bin/nsq_to_file")
	m.startService(name, fmt.Sprintf("nsq_to_file -topic %s -channel %s -lookupd-http-address %s:4161 "+
		"-output-dir . -sync-interval 200ms -consumer-opt lookupd_poll_interval,1s", topic, channel, lookupd))
	return func(count int) {
		s.t.Helper()
		m.prints("cat /var/lib/"+name+"/*.log | sort -u | wc -l", strconv.Itoa(count))
	}
}

// runEnrollTimers does what the timers would do if they all elapsed at once. It returns what the runs
// have logged, and how many of them failed.
func (s *site) runEnrollTimers(names ...string) (log string, failed int) {
	s.t.Helper()
	const file = "/var/log/raftlookupd-enroll.log"
	out := s.admin.run("for h in " + strings.Join(names, " ") + "; do " +
		"ssh $h ': >" + file + "; systemctl start raftlookupd-enroll' || echo failed & done; wait")
	for _, name := range names {
		log += s.on(name).read(file)
	}
	return log, strings.Count(out, "failed")
}

// TestNsqdsFollowTheReplicas starts two nsqds with one DNS name, and replaces all three machines with
// others under new addresses.
func TestNsqdsFollowTheReplicas(t *testing.T) {
	harness.Long(t)
	alsoInTheCloud(t, append(spares, "nsqd2"), testNsqdsFollowTheReplicas)
}

func testNsqdsFollowTheReplicas(t *testing.T, s *site) {
	nsqds := []string{"nsqd1", "nsqd2"}
	running := slices.Clone(replicas)
	s.pointSharedName(running...)
	s.configure(append(spares, replicas...)...)
	s.setting("RAFTLOOKUPD_JOIN", sharedName, append(spares, replicas...)...)
	for _, name := range append(spares, replicas...) {
		s.on(name).run(step(t, "docs/deploying.md#nsqds-that-follow-the-replicas"))
	}
	s.startCluster()
	for _, nsqd := range nsqds {
		s.on(nsqd).startService("nsqd", "nsqd -lookupd-tcp-address "+sharedName+":4160")
		s.createOrders(nsqd)
	}
	s.admin.run("lookupctl channel create orders archive")
	awaitMessages, sent := s.consume("orders", "archive", sharedName), 0

	// follow runs the timers, and checks that the nsqds are listed and get a new topic's channels.
	follow := func() {
		t.Helper()
		s.awaitVoters(running...)
		s.awaitOrders(running, nsqds...)
		if log, failed := s.runEnrollTimers(running...); failed > 0 {
			t.Fatal(log)
		}
		if log, failed := s.runEnrollTimers(running...); log != "" || failed > 0 {
			t.Errorf("%d runs with nothing to do failed, and they logged:\n%s", failed, log)
		}
		topic := fmt.Sprint("new", sent)
		s.admin.run("lookupctl --addr " + running[2] + " channel create " + topic + " kept")
		for _, nsqd := range nsqds {
			s.admin.prints("curl -fsS "+nsqd+":4151/config/nsqlookupd_tcp_addresses | jq -r 'sort | .[]'",
				sharedName+":4160 "+strings.Join(running, ":4160 ")+":4160")
			for _, topic := range []string{"orders", topic} {
				s.admin.run(fmt.Sprintf("seq %d %d | curl -fsS --data-binary @- %s:4151/mpub?topic=%s",
					sent+1, sent+100, nsqd, topic))
			}
			sent += 100
			s.admin.prints("curl -fsS '"+nsqd+":4151/stats?format=json&topic="+topic+"' | "+
				"jq '.topics[].channels[].depth'", "100")
		}
	}
	follow()
	for i, spare := range spares {
		s.on(running[0]).powerOff()
		running = append(running[1:], spare)
		s.pointSharedName(running...)
		s.start(spare)
		if i == 1 {
			s.on("nsqd2").run("systemctl restart nsqd")
		}
		follow()
	}
	awaitMessages(sent)
}

// TestEnrollTimerIsHarmless runs the timers of a cluster with TLS and a token, whose nsqd also uses
// another cluster's nsqlookupd.
func TestEnrollTimerIsHarmless(t *testing.T) {
	harness.Long(t)
	s := newSecureCluster(t, "other", "nsqd2")
	s.secureTimers()
	for _, name := range replicas {
		s.on(name).run(`sed -i '/^name = "anonymous"/{n;s/"read"/"debug"/}' /etc/raftlookupd/auth.toml
			systemctl reload raftlookupd`)
		s.admin.prints("curl -s -o /dev/null -w '%{http_code}' --cacert certs/ca.pem https://"+name+":4161/nodes",
			"401")
	}
	expect := func(situation string, wantFailed int, wantInLog string, names ...string) {
		t.Helper()
		log, failed := s.runEnrollTimers(names...)
		t.Logf("%s:\n%s", situation, log)
		if failed != wantFailed || !strings.Contains(log, wantInLog) || (wantInLog == "" && log != "") {
			t.Errorf("%s: %d runs failed, want %d and %q in the log", situation, failed, wantFailed, wantInLog)
		}
	}
	const registered = "lookupctl -o json nodes | jq '.producers | length'"
	s.on("nsqd1").run("systemctl stop nsqd")
	s.admin.prints(registered, "0")
	expect("no nsqds", 0, "", replicas...)

	// Nothing listens at the HTTP port that nsqd2 announces.
	s.on("other").startService("nsqlookupd", "nsqlookupd")
	s.on("nsqd1").startService("nsqd", "nsqd -lookupd-tcp-address lookup1:4160 -lookupd-tcp-address other:4160")
	s.on("nsqd2").startService("nsqd", "nsqd -lookupd-tcp-address lookup1:4160 -broadcast-http-port 1")
	s.admin.prints(registered, "2")
	expect("an unreachable nsqd", 3, "nsqd2", replicas...)
	// The timer adds the broadcast addresses, and never takes away an address that works.
	enrolled := []string{"lookup1" + domain, "lookup1", "lookup2" + domain, "lookup3" + domain, "other"}
	s.awaitLookupds(enrolled...)

	s.on("nsqd2").run("systemctl stop nsqd")
	s.on("other").powerOff()
	s.on("lookup3").run("systemctl stop raftlookupd")
	s.admin.prints(registered, "1")
	expect("a replica and the other cluster are down", 0, "", "lookup1", "lookup2")

	s.on("lookup2").run("systemctl stop raftlookupd")
	expect("no quorum", 3, "lookupctl: ", replicas...)
	s.awaitLookupds(enrolled...)
}
