package manual

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// balancedSite is a site whose nsqds and consumers know only the HAProxy example's name.
type balancedSite struct {
	*site
	// unused holds the topics for which the consumers are polling, and that nobody has declared yet.
	unused []string
	sent   []string
}

var (
	balancedNsqds = []string{"nsqd1", "nsqd2"}
	// An nsqd that fails to fetch these gives all messages to the one that is subscribed first.
	balancedChannels = []string{"billing", "audit"}
)

func TestFaultsBehindHAProxy(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	for _, mode := range []string{"plain", "secured"} {
		t.Run(mode, func(t *testing.T) {
			s := newBalancedSite(t, mode == "secured")
			s.send(s.declare())
			s.awaitDelivery("without a fault")
			s.partition()
			s.vanish()
			s.freeze()
			s.loseQuorum()
			s.rollBack()
		})
	}
}

func newBalancedSite(t *testing.T, secured bool) *balancedSite {
	t.Helper()
	s := &balancedSite{site: newOrdinarySite(t, balancer, "nsqd2")}
	s.configure(replicas...)
	settings := harness.ReadFile(t, repoRoot+"/examples/balancers/raftlookupd.env")
	for _, name := range replicas {
		s.on(name).addSettings(replace(t, settings,
			"10.0.0.1,10.0.0.2,10.0.0.3", strings.Join(replicas, ","), "10.0.0.1", s.on(name).node.IP))
	}
	if secured {
		s.installCertificates()
		blocks := steps(t, "docs/tls.md#securing-a-new-cluster", 2)
		for _, name := range replicas {
			s.on(name).run(blocks[0])
		}
		s.admin.run(blocks[1])
		s.on(balancer).write("/etc/ca.pem", s.admin.read("/var/home/certs/ca.pem"))
	}
	s.startCluster()
	s.startBalancer(haproxyExample(t))
	for _, name := range balancedNsqds {
		s.on(name).startService("nsqd", "nsqd -lookupd-tcp-address "+balancerName+":4160")
		s.createOrders(name)
	}
	s.awaitOrders(replicas, balancedNsqds...)

	const rounds = 8
	for i := range rounds * len(replicas) {
		s.unused = append(s.unused, fmt.Sprint("t", i))
	}
	s.on(balancer).addProgram(harness.Programs.NsqToFile, "/bin/nsq_to_file")
	for _, channel := range balancedChannels {
		s.on(balancer).startService(channel, "env SSL_CERT_FILE=/etc/ca.pem nsq_to_file -output-dir ."+
			" -sync-interval 500ms -consumer-opt lookupd_poll_interval,3s -lookupd-http-address "+balancerName+":4161"+
			" -channel "+channel+" -topic "+strings.Join(s.unused, " -topic "))
	}
	return s
}

// declare declares as many topics as it takes for the balancer to try every replica.
func (s *balancedSite) declare() (topics []string) {
	s.t.Helper()
	topics, s.unused = s.unused[:len(replicas)], s.unused[len(replicas):]
	channels := strings.Join(balancedChannels, " ")
	for _, topic := range topics {
		s.admin.eventually("lookupctl --addr lookup1 channel create " + topic + " " + channels)
	}
	return topics
}

// send publishes 20 messages to each topic on each nsqd.
func (s *balancedSite) send(topics []string) {
	s.t.Helper()
	for _, nsqd := range balancedNsqds {
		for _, topic := range topics {
			first := len(s.sent)
			for i := range 20 {
				s.sent = append(s.sent, fmt.Sprintf("%s/%s/%d", nsqd, topic, i))
			}
			body := strings.Join(s.sent[first:], "\n")
			_, err := s.newClient("http", nil).do(http.MethodPost, nsqd+":4151/mpub?topic="+topic, body)
			must(s.t, err)
		}
	}
}

// awaitDelivery waits until each channel has received every message.
func (s *balancedSite) awaitDelivery(when string) {
	s.t.Helper()
	defer s.keepBusy("nsqd1")()
	defer s.keepBusy("nsqd2")()
	for _, channel := range balancedChannels {
		await(s.t, func() error {
			got := harness.ReadLines(s.on(balancer).path("/var/lib/" + channel))
			missing := slices.DeleteFunc(slices.Clone(s.sent), func(m string) bool { return got.Includes(m) == nil })
			if len(missing) > 0 {
				return fmt.Errorf("%s, %s lacks %d of %d messages, such as %s",
					when, channel, len(missing), len(s.sent), missing[0])
			}
			return nil
		})
	}
	// These consumers poll so often that they can subscribe before a fetch times out, which hides the loss.
	for _, nsqd := range balancedNsqds {
		if strings.Contains(s.on(nsqd).read("/var/log/nsqd.log"), "failed to query nsqlookupd") {
			s.t.Fatalf("%s, %s failed to fetch a topic's channels", when, nsqd)
		}
	}
}

// cutOff drops all packets between lookup3 and the other machines.
func (s *balancedSite) cutOff(others ...string) (heal func()) {
	s.t.Helper()
	var links netlab.Links
	for _, name := range others {
		links = append(links, netlab.Between(s.on("lookup3").node, s.on(name).node)...)
	}
	undo, err := s.lab.Cut(links)
	must(s.t, err)
	return func() {
		must(s.t, undo())
		s.awaitRotation()
	}
}

// awaitRotation waits until the cluster is healthy, and the balancer uses every replica.
func (s *balancedSite) awaitRotation() {
	s.t.Helper()
	s.awaitVoters(replicas...)
	s.on(balancer).prints("for i in {1..6}; do curl -fsSLk "+balancerName+":4161/info; done | jq -r .name | sort -u",
		strings.Join(replicas, " "))
}

func (s *balancedSite) awaitUnready(name string) {
	s.t.Helper()
	s.admin.prints("curl -s -o /dev/null -w '%{http_code}' "+name+":4161/readyz?for=lookups", "503")
}

func (s *balancedSite) partition() {
	heal := s.cutOff("lookup1", "lookup2")
	s.send(s.declare())
	s.awaitUnready("lookup3")
	s.send(s.declare())
	s.awaitDelivery("during a partition")
	heal()
}

func (s *balancedSite) vanish() {
	s.admin.eventually("lookupctl --addr lookup1 transfer lookup1")
	topics := s.declare()
	s.send(s.declare()) // These fetches could leave idle connections to lookup3.
	heal := s.cutOff("lookup1", "lookup2", balancer)
	s.send(topics)
	s.awaitDelivery("after a machine has vanished")
	heal()
}

// freeze stops a replica's process, whose kernel still accepts connections.
func (s *balancedSite) freeze() {
	topics, pid := s.declare(), s.pid("lookup3")
	s.on("lookup3").run("kill -STOP " + pid)
	s.send(topics)
	s.awaitDelivery("while a replica is frozen")
	s.on("lookup3").run("kill -CONT " + pid)
	s.awaitRotation()
}

func (s *balancedSite) loseQuorum() {
	topics := s.declare()
	for _, name := range replicas[1:] {
		s.on(name).run("systemctl stop raftlookupd")
	}
	s.awaitUnready("lookup1")
	s.on(balancer).eventually(`grep -q "'lookups' has no server available" /var/log/haproxy.log`)
	s.on(balancer).run("curl -fsSLk " + balancerName + ":4161/lookup?topic=orders | grep nsqd1")
	s.send(topics)
	s.start(replicas[1:]...)
	s.awaitRotation()
	s.awaitDelivery("after a lost quorum")
}

func (s *balancedSite) rollBack() {
	topics := s.declare()
	for _, name := range balancedNsqds {
		s.admin.run(replace(s.t, step(s.t, "docs/migrating.md#changing-a-running-nsqds-addresses"), "nsqd1", name))
	}
	for _, name := range replicas {
		s.on(name).write("/etc/systemd/system/nsqlookupd.service",
			"[Service]\nStateDirectory=nsqlookupd\nExecStart=nsqlookupd\n")
	}
	stopFirst, stopSecond := s.keepBusy("nsqd1"), s.keepBusy("nsqd2")
	rollback := steps(s.t, "docs/migrating.md#rollback", 4)
	for _, block := range []string{withoutPause(s.t, rollback[0]), rollback[1], rollback[2]} {
		s.admin.run(block)
	}
	for _, name := range replicas {
		s.admin.prints("curl -fsS "+name+":4161/nodes | jq '.producers | length'", "2")
	}
	stopFirst()
	stopSecond()
	s.admin.run(rollback[3])
	s.send(topics)
	s.awaitDelivery("after the rollback")
}
