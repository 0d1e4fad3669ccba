package manual

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
)

const (
	// anonymousWrite prints the status of a write without credentials.
	anonymousWrite = "curl -s -o /dev/null -w '%{http_code}' --cacert certs/ca.pem -X POST " +
		"https://lookup1:4161/topic/create?topic=x"
	// plainRead prints the status of a read over plain HTTP.
	plainRead = "curl -s -o /dev/null -w '%{http_code}' lookup1:4161/topics"
	// fingerprints prints the fingerprints of the cluster keys.
	fingerprints = "lookupctl -o json keyring status | jq -r '.keys[].fingerprint'"
)

// makeCertificates runs a step that creates private keys, and registers them with the log scanner.
func (s *site) makeCertificates(script string) {
	s.t.Helper()
	s.admin.run(s.withBalancersName(script))
	s.publishFirst()
	for _, path := range glob(s.t, s.admin.path("/var/home/*/*-key.pem")) {
		logscan.Keep(harness.ReadFile(s.t, path))
	}
}

// awaitServed waits until every replica serves a certificate that is in the given directory.
func (s *site) awaitServed(dir string) {
	s.t.Helper()
	for _, name := range replicas {
		s.admin.eventually(fmt.Sprintf(`served=$(curl -fsk -o /dev/null -w '%%{certs}' https://%[1]s:4161/ping)
			[[ $served = *"$(cat %[2]s/%[1]s.pem)"* ]]`, name, dir))
	}
}

// installCertificates gives the replicas their first certificates and auth file.
func (s *site) installCertificates() {
	s.t.Helper()
	blocks := steps(s.t, "docs/tls.md#creating-certificates", 2)
	s.makeCertificates(blocks[0])
	s.admin.run(blocks[1])
	authFile := blocksAt(s.t, "docs/tls.md#creating-certificates", "toml")[0]
	s.admin.write("/var/home/auth.toml", authFile)
	s.admin.run(installAuthFile(s.t))
	s.checkBundled("auth.example.toml", authFile)
}

// checkBundled checks that a file from a replica's archive has the lines that the manual shows.
func (s *site) checkBundled(file, lines string) {
	s.t.Helper()
	s.on("lookup1").prints("grep -v '^#' /etc/raftlookupd/"+file, strings.Join(strings.Fields(lines), " "))
}

// tlsSettings returns the lines that make a running cluster accept TLS, and those that make it require TLS.
func tlsSettings(t *testing.T) (accept, require string) {
	t.Helper()
	blocks := blocksAt(t, "docs/tls.md#securing-a-running-cluster", "ini")
	return blocks[0], blocks[1]
}

// rollOut adds settings on every replica, and does a rolling restart.
func (s *site) rollOut(settings string) {
	s.t.Helper()
	for _, name := range replicas {
		s.on(name).addSettings(settings)
	}
	s.admin.run(step(s.t, "docs/operations.md#rolling-restart-and-upgrade"))
	s.publishFirst()
}

// linkCredentials makes /etc/raftlookupd a link to a directory, which no recipe may replace.
func (m *machine) linkCredentials() {
	m.t.Helper()
	target := "credentials-" + m.node.Name
	m.run("mkdir /etc/" + target + "; ln -s " + target + " /etc/raftlookupd")
	m.t.Cleanup(func() {
		if got, _ := os.Readlink(m.path("/etc/raftlookupd")); got != target {
			m.t.Errorf("the link /etc/raftlookupd on %s was replaced", m.node.Name)
		}
	})
}

func newSecureCluster(t *testing.T, others ...string) *site {
	t.Helper()
	s := newOrdinarySite(t, others...)
	s.deploySecurely()
	return s
}

// deploySecurely is like deploy, with TLS and an auth file.
func (s *site) deploySecurely() {
	t := s.t
	t.Helper()
	s.configure(replicas...)
	s.on("lookup1").linkCredentials()
	s.installCertificates()
	blocks := steps(t, "docs/tls.md#securing-a-new-cluster", 2)
	for _, name := range replicas {
		s.on(name).run(blocks[0])
	}
	s.admin.run(blocks[1])
	s.admin.eventually(installSteps(t).check)
	s.awaitVoters(replicas...)
	s.startNsqd("nsqd1")
	s.awaitOrders(replicas, "nsqd1")
	s.declareTopics("lookup1")
}

func installAuthFile(t *testing.T) string {
	t.Helper()
	return step(t, "docs/authentication.md#installing-the-auth-file")
}

// createToken runs a block that fetches the auth file and prints a token. It saves the token in a file
// on the workstation, and adds the entry to the fetched file.
func (s *site) createToken(block, file string) {
	s.t.Helper()
	s.admin.run(block) // The operator loses the first token, and starts again.
	token, entry, _ := strings.Cut(s.admin.run(block), "\n")
	logscan.Keep(token)
	s.admin.write("/var/home/"+file, token+"\n")
	s.admin.write("/var/home/auth.toml", s.admin.read("/var/home/auth.toml")+entry)
}

// secureTimers gives the replicas' timers the CA and a token.
func (s *site) secureTimers() {
	s.t.Helper()
	blocks := steps(s.t, "docs/backups.md#backups-of-a-secured-cluster", 2)
	s.createToken(blocks[0], "backup.token")
	s.admin.follow(installAuthFile(s.t))
	s.admin.follow(blocks[1])
	s.admin.run("rm backup.token")
	s.admin.refuses(blocks[1])
	for _, name := range replicas {
		s.on(name).addSettings(settingsAt(s.t, "docs/backups.md#backups-of-a-secured-cluster"))
		// A replica takes up to 5 s to reload the auth file.
		s.on(name).eventually("set -a; . /etc/default/raftlookupd; lookupctl topics")
	}
}

// publishToNewTopics keeps declaring topics, and publishing to them on nsqd1, which has no CA.
func (tr *traffic) publishToNewTopics() (stop func()) {
	return tr.site.repeat(250*time.Millisecond, func() error { return tr.declareAndPublish("nsqd1") })
}

func TestSecuringARunningCluster(t *testing.T) {
	s := newOrdinarySite(t, balancer)
	s.deploy()
	tr, stop := s.startTraffic()
	stopPublishing := tr.publishToNewTopics()
	s.startBalancer(haproxyExample(t))
	s.consumeThroughBalancer("")

	accept, require := tlsSettings(t)
	s.installCertificates()
	s.checkBundled("accept-tls.env", accept)
	s.checkBundled("require-tls.env", require)
	tr.whileRestarting(func() { s.rollOut(accept) })

	// Go's HTTP client keeps its plain addresses, and survives enforcement by following redirects.
	tr.use(s.newAdminClient("http", "certs/ca.pem"))
	s.consumeThroughBalancer("certs/ca.pem")
	s.secureTimers()
	s.admin.run("! grep -rF $(ssh lookup1 cat /etc/raftlookupd/backup.token) .")
	s.admin.follow(step(t, "docs/tls.md#securing-a-running-cluster"))
	const safety = "lookupctl -o json tls status --since 2s | jq .safe,.safe_with_ca,.cluster_safe"
	s.admin.prints("curl -fsS -o /dev/null lookup1:4161/topics; "+safety, "false false true")
	s.admin.prints(safety, "false true true")

	tr.whileRestarting(func() { s.rollOut(require) })
	if repeats {
		// Starting over must not relax what has been enforced.
		tr.whileRestarting(func() { s.rollOut(accept) })
	}
	s.admin.prints("lookupctl -o json tls status | jq -r '.replicas[].mode'", "require require require")
	s.on("lookup1").run(step(t, "docs/backups.md#scheduled-backups"))
	s.admin.run("lookupctl doctor")
	s.admin.prints(plainRead, "308")
	s.admin.prints(anonymousWrite, "401")
	s.admin.prints("lookupctl -o json keyring status | jq -r '.keys[].purpose' | sort", "gossip members")
	s.consumeThroughBalancer("certs/ca.pem")
	stopPublishing()
	stop()

	// A client that trusts the wrong CA is reported.
	s.admin.run("lookupctl tls init --client stranger --dir other")
	for _, name := range replicas {
		s.admin.fails(60, "curl -sS --cacert other/ca.pem https://"+name+":4161/topics")
	}
	s.admin.eventually(findingKinds + " | grep tls_handshakes_failing")
}

func TestRotatingCredentials(t *testing.T) {
	s := newSecureCluster(t, balancer)
	s.admin.prints(plainRead, "308")
	s.admin.prints(anonymousWrite, "401")
	tr := &traffic{site: s, client: s.newAdminClient("https", "certs/ca.pem")}
	s.repeat(50*time.Millisecond, tr.lookUp)
	tr.publishToNewTopics()
	s.startBalancer(haproxyExample(t))
	s.consumeThroughBalancer("certs/ca.pem")

	// Each renewal issues other certificates, and the clients must not notice.
	for range runs() {
		s.makeCertificates(step(t, "docs/rotation.md#renewing-certificates"))
		s.awaitServed("certs")
	}

	ca := steps(t, "docs/rotation.md#replacing-the-ca", 5)
	// Unlike nsqd, lookupctl verify needs the hostnames in the certificates.
	ca[0] = replicaNames.ReplaceAllString(ca[0], "$0,${1}"+domain)
	s.makeCertificates(ca[0])
	s.admin.followAgain(s.withBalancersName(ca[0]))
	tr.use(s.newAdminClient("https", "both.pem"))
	s.on("lookup1").prints("stat -Lc %a /etc/raftlookupd /etc/raftlookupd/ca.pem", "755 644")
	s.admin.follow(ca[1])
	s.admin.eventually("LOOKUPCTL_CACERT=both.pem lookupctl verify")
	s.admin.followOnce(ca[2])
	s.admin.refuses(ca[1])
	s.admin.refuses(ca[0])
	s.awaitServed("certs")
	tr.use(s.newAdminClient("https", "both.pem"))
	s.admin.run(ca[4])
	s.admin.follow(ca[3])
	s.consumeThroughBalancer("certs/ca.pem")
	s.admin.refuses(ca[0])
	for _, name := range replicas {
		s.admin.eventually("! lookupctl --addr " + name + " --cert old/admin.pem --key old/admin-key.pem topics")
	}
	s.admin.fails(1, ca[4])
	// A late repetition must not move the only CA into the directory that the last step deletes.
	s.admin.run("rm -r old")
	s.admin.refuses(ca[2])

	before := strings.Fields(s.admin.run(fingerprints))
	s.admin.follow(step(t, "docs/rotation.md#rotating-cluster-keys"))
	after := s.admin.run(fingerprints)
	if len(before) != 2 || strings.Contains(after, before[0]) || strings.Contains(after, before[1]) {
		t.Errorf("the keys changed from %q to %q, want two new ones", before, after)
	}
	s.admin.eventually("lookupctl verify")
}

func TestSecuringANewClusterTwice(t *testing.T) {
	harness.Long(t)
	s := newSecureCluster(t)
	s.on("lookup1").run("echo '# An edit.' | tee -a /etc/raftlookupd/auth.toml /etc/default/raftlookupd")
	create := steps(t, "docs/tls.md#creating-certificates", 2)
	s.admin.followAgain(create...)
	s.on("lookup1").followAgain(steps(t, "docs/tls.md#securing-a-new-cluster", 2)[0])
	// In another directory, the recipe creates another CA, which no client trusts.
	s.admin.refuses("cd $(mktemp -dp /var/lib)\n" + create[0] + create[1])
}

func TestKeyRotationWaitsForEveryReplica(t *testing.T) {
	s := newSecureCluster(t)
	s.on("lookup3").run("systemctl stop raftlookupd")
	rotate := step(t, "docs/rotation.md#rotating-cluster-keys")
	s.admin.fails(124, "timeout 10 "+rotate)
	s.admin.eventually("lookupctl -o json keyring status | jq -e '.waiting != []'")
	s.start("lookup3")
	s.admin.run(rotate)
	s.admin.prints("lookupctl -o json keyring status | jq '(.keys | length), (.waiting | length)'", "2 0")
}

func TestTokens(t *testing.T) {
	s := newSecureCluster(t)
	s.admin.write("/var/home/example.toml", blocksAt(t, "docs/authentication.md#the-auth-file", "toml")[0])
	s.admin.run("lookupctl token list example.toml")

	withToken := func(file, replica string) string {
		return fmt.Sprintf("env -u LOOKUPCTL_CERT -u LOOKUPCTL_KEY lookupctl --addr %s --token-file %s", replica, file)
	}
	create := step(t, "docs/authentication.md#creating-a-token")
	s.createToken(create, "ci.token")
	s.admin.follow(installAuthFile(t))
	s.createToken(create, "duplicate.token")
	s.admin.refuses(installAuthFile(t))
	s.createToken(replace(t, create, "create ci", "create next"), "next.token")
	// An interrupted transfer replaces nothing, and what it leaves behind does not hinder the next one.
	const interrupted = `ssh() { head -c 20 | command ssh "$@"; return 255; }` + "\n"
	s.admin.keeps([]string{"/etc/raftlookupd/auth.toml"}, installAuthFile(t), func() {
		s.admin.fails(1, "(\n"+interrupted+installAuthFile(t)+")")
	})
	s.admin.run(installAuthFile(t))
	s.on("lookup3").prints("stat -c '%a %G' /etc/raftlookupd/auth.toml", "640 raftlookupd")
	for _, name := range replicas {
		s.admin.eventually(withToken("next.token", name) + " topic create ci-1")
		s.admin.run(withToken("ci.token", name) + " topic create ci-2")
		s.admin.fails(1, withToken("ci.token", name)+" topic create other")
	}

	s.admin.run(`sed -i -z 's/\[\[entry\]\]\nname = "ci"\n\([a-z][^\n]*\n\)*//' auth.toml`)
	// The revocation reaches the replicas after one that is down, and the block names that one.
	s.on("lookup1").powerOff()
	s.admin.fails(1, "(\n"+installAuthFile(t)+") 2>errors")
	s.admin.prints("tail -n 1 errors | grep -o 'lookup[0-9]'", "lookup1")
	for _, name := range replicas[1:] {
		s.admin.eventually(withToken("next.token", name) + " topic create ci-3")
		s.admin.eventually("! " + withToken("ci.token", name) + " topics")
	}
}

func TestAddingASecureReplica(t *testing.T) {
	s := newSecureCluster(t, "lookup4", balancer)
	s.startBalancer(haproxyExample(t))
	s.configure("lookup4")
	s.on("lookup4").linkCredentials()
	add := steps(t, "docs/tls.md#adding-a-replica", 3)
	s.admin.follow(add[0])
	s.makeCertificates(add[1])
	s.on("lookup4").addSettings("RAFTLOOKUPD_NAME=lookup4\n")
	s.admin.refuses(add[0])
	s.admin.followAgain(add[1])
	s.on("lookup4").follow(add[2])
	s.awaitVoters("lookup1", "lookup2", "lookup3", "lookup4")

	balanced := "(" + step(t, "docs/load-balancers.md#adding-or-replacing-a-replica") + ") | sort -u"
	s.admin.prints(balanced, "lookup1 lookup2 lookup3")
	s.startBalancer(s.withServer(haproxyExample(t), "lookup4"))
	s.admin.prints(balanced, "lookup1 lookup2 lookup3 lookup4")

	remove := steps(t, "docs/operations.md#removing-a-replica", 2)
	s.admin.run(replace(t, remove[0]+remove[1], "lookup5", "lookup4"))
	s.awaitVoters(replicas...)
}

// TestTrustingTheNsqdsCA runs an nsqd that requires TLS, with a certificate from a CA of its own.
func TestTrustingTheNsqdsCA(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	t.Run("plain", func(t *testing.T) { testTrustingTheNsqdsCA(t, newCluster(t, "nsqd2")) })
	t.Run("secured", func(t *testing.T) {
		s := newSecureCluster(t, "nsqd2")
		s.secureTimers()
		testTrustingTheNsqdsCA(t, s)

		const write = "curl -fsS --cacert certs/ca.pem --cert %[1]s/admin.pem --key %[1]s/admin-key.pem " +
			"-X POST https://lookup1:4161/topic/create?topic=x"
		s.admin.run(fmt.Sprintf(write, "certs"))
		s.admin.refuses(fmt.Sprintf(write, "nsqds"))
		s.on("lookup1").run("raftlookupd healthcheck; systemctl start raftlookupd-backup")
	})
}

func testTrustingTheNsqdsCA(t *testing.T, s *site) {
	lookup1, nsqd2 := s.on("lookup1"), s.on("nsqd2")
	s.makeCertificates("lookupctl tls init nsqd2 --client admin --dir nsqds")
	nsqd2.write("/etc/nsqd.pem", s.admin.run("cat nsqds/nsqd2.pem nsqds/nsqd2-key.pem"))
	nsqd2.startService("nsqd", "nsqd -lookupd-tcp-address lookup1:4160 "+
		"-tls-required=true -tls-cert /etc/nsqd.pem -tls-key /etc/nsqd.pem")
	const (
		ask      = "curl -fsS --cacert nsqds/ca.pem https://nsqd2:4152"
		channels = ask + "/stats?format=json | jq -r '.topics[].channels[].channel_name'"
		create   = "lookupctl channel create secret by-lookupctl"
		timer    = "systemctl start raftlookupd-enroll"
	)
	s.admin.eventually(ask + "/topic/create?topic=secret -X POST")
	s.awaitAll(replicas, "lookup secret", ".producers | length", "1")
	s.admin.fails(1, create)
	s.admin.prints(channels, "")
	lookup1.fails(1, timer)

	s.admin.run("SSL_CERT_FILE=nsqds/ca.pem " + create)
	s.admin.prints(channels, "by-lookupctl")

	setting := settingsAt(t, "docs/tls.md#nsqds-that-require-tls")
	_, file, _ := strings.Cut(strings.TrimSpace(setting), "=")
	lookup1.write(file, s.admin.read("/var/home/nsqds/ca.pem"))
	lookup1.addSettings(setting)
	lookup1.run(timer)
	s.admin.run(ask + "/config/nsqlookupd_tcp_addresses | grep lookup3")

	lookup1.run("systemctl restart raftlookupd")
	s.awaitVoters(replicas...)
	nsqd2.run("systemctl stop nsqd")
	s.admin.prints("lookupctl nodes | grep -c nsqd2 || true", "0")
	s.admin.run("lookupctl channel create secret by-replica")
	nsqd2.run("systemctl start nsqd")
	s.admin.prints(channels, "by-lookupctl by-replica")
}
