package manual

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

func TestMonitoringWithoutPrometheus(t *testing.T) {
	// Doctor connects to the replicas' hostnames, which the certificates of newSecureCluster lack.
	s := newSite(t)
	s.deploySecurely()
	create := step(t, "docs/authentication.md#creating-a-token")
	s.createToken(replace(t, create, "ci --may read,write --topics 'ci-*'", "cron --may read"), "cron.token")
	s.admin.run(installAuthFile(t))
	job := s.admin.installCronJob("LOOKUPCTL_CACERT=/var/home/certs/ca.pem\n" +
		"LOOKUPCTL_TOKEN_FILE=/var/home/cron.token\n" +
		blocksAt(t, "docs/monitoring.md#without-prometheus", "text")[0])
	s.admin.prints(job+" | sed 's/^/mail: /'", "")

	s.installExpiringCertificate("lookup2")
	s.admin.eventually("lookupctl doctor && " + job + " | grep 'WARNING.*certificate.* expire.*lookup2'")

	s.makeCertificates(step(t, "docs/rotation.md#renewing-certificates"))
	s.admin.prints(job+" | sed 's/^/mail: /'", "")
}

// installCronJob saves the job on a crontab's last line. It returns a command that runs the job as cron
// does, with sh and only the crontab's variables, and prints what cron would mail.
func (m *machine) installCronJob(crontab string) string {
	m.t.Helper()
	const scheduleFields = 5
	lines := strings.Split(strings.TrimSpace(crontab), "\n")
	variables, job := lines[:len(lines)-1], lines[len(lines)-1]
	m.write("/var/home/job", strings.SplitN(job, " ", scheduleFields+1)[scheduleFields])
	return fmt.Sprintf("env -i '%s' /bin/sh job 2>&1", strings.Join(variables, "' '"))
}

// installExpiringCertificate gives a replica a certificate that has 20 days left.
func (s *site) installExpiringCertificate(name string) {
	s.t.Helper()
	ca, err := certs.ReadAuthority(certs.Pair{
		Cert: []byte(s.admin.read("/var/home/certs/ca.pem")),
		Key:  []byte(s.admin.read("/var/home/certs/ca-key.pem")),
	})
	must(s.t, err)
	m := s.on(name)
	leaf := certs.Leaf{Name: name, Hosts: []string{name, m.node.IP, certs.RoleOf("raftlookupd")}}
	pair, err := ca.Issue(leaf, time.Now().Add(20*24*time.Hour-certs.LeafValidity))
	must(s.t, err)
	logscan.Keep(string(pair.Key))
	m.write("/etc/raftlookupd/replica-key.pem", string(pair.Key))
	m.write("/etc/raftlookupd/replica.pem", string(pair.Cert))
}
