package manual

import (
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const (
	// balancer is the machine that runs HAProxy and the consumers behind it.
	balancer     = "balancer"
	balancerName = "lookup.example.com"
	// domain qualifies the hostnames of the replicas' machines.
	domain = ".dc1.example.com"
)

// newOrdinarySite is like newSite, but every name also has an IPv6 address, nsqd runs as its own
// user, and the replicas' machines have qualified hostnames, which the manual's certificates lack.
func newOrdinarySite(t *testing.T, others ...string) *site {
	t.Helper()
	s := newSite(t, others...)
	s.hosts = "127.0.0.1 localhost\n::1 localhost\n"
	for name, m := range s.machines {
		ipv6 := "fd00::" + m.node.IP[strings.LastIndex(m.node.IP, ".")+1:]
		m.run("ip address add " + ipv6 + "/64 dev eth0 nodad")
		names := name
		switch {
		case name == balancer:
			names += " " + balancerName
		case strings.HasPrefix(name, "lookup"):
			hostname := name + domain
			names += " " + hostname
			m.run("hostname " + hostname)
			// The manual's loops use one name for ssh, --addr and the replica.
			m.addSettings("RAFTLOOKUPD_NAME=" + name + "\n")
		}
		s.hosts += fmt.Sprintf("%s %s\n%s %[2]s\n", m.node.IP, names, ipv6)
	}
	for _, m := range s.machines {
		m.write("/etc/hosts", s.hosts)
		m.write("/etc/systemd/system/nsqd.service.d/user.conf", "[Service]\nUser=nsqd\n")
	}
	return s
}

var replicaNames = regexp.MustCompile(`(lookup\d),10\.0\.0\.\d`)

// withBalancersName adds the name of the site's balancer, if it has one, to the certificates that a
// block issues.
func (s *site) withBalancersName(block string) string {
	if s.on(balancer) == nil {
		return block
	}
	return replicaNames.ReplaceAllString(block, "$0,"+balancerName)
}

func haproxyExample(t *testing.T) string {
	t.Helper()
	return harness.ReadFile(t, repoRoot+"/examples/balancers/haproxy.cfg")
}

var lastServer = regexp.MustCompile(`(?m)^ *server lookup3 .*\n`)

// withServer adds a replica to every list of servers in the HAProxy example.
func (s *site) withServer(config, name string) string {
	return lastServer.ReplaceAllStringFunc(config, func(line string) string {
		return line + replace(s.t, line, "lookup3", name, "10.0.0.3:", s.on(name).node.IP+":")
	})
}

// startBalancer starts or restarts HAProxy, with the replicas' addresses filled in.
func (s *site) startBalancer(config string) {
	s.t.Helper()
	program, err := exec.LookPath("haproxy")
	harness.Needs(s.t, err)
	for i, name := range replicas {
		config = replace(s.t, config, fmt.Sprintf("10.0.0.%d:", i+1), s.on(name).node.IP+":")
	}
	s.on(balancer).write("/etc/haproxy.cfg", config)
	s.on(balancer).startService("haproxy", program+" -db -f /etc/haproxy.cfg")
	s.admin.eventually("curl -fsS " + balancerName + ":4161/livez")
}

// consumeThroughBalancer checks that a new consumer, which knows only the balancer's plain address, gets
// a message from nsqd1. It trusts caFile from the workstation, unless that is empty.
func (s *site) consumeThroughBalancer(caFile string) {
	s.t.Helper()
	m := s.on(balancer)
	if caFile != "" {
		m.write("/etc/ca.pem", s.admin.read("/var/home/"+caFile))
	}
	message := fmt.Sprint(time.Now().UnixNano())
	_, err := s.newClient("http", nil).do(http.MethodPost, "nsqd1:4151/pub?topic=balanced", message)
	must(s.t, err)
	m.addProgram(harness.Programs.NsqToFile, "/bin/nsq_to_file")
	m.startService("consumer", "env SSL_CERT_FILE=/etc/ca.pem nsq_to_file -topic balanced -output-dir ."+
		" -sync-interval 100ms -consumer-opt lookupd_poll_interval,1s -lookupd-http-address "+balancerName+":4161")
	await(s.t, func() error { return harness.ReadLines(m.path("/var/lib/consumer")).Includes(message) })
	m.run("systemctl stop consumer")
}
