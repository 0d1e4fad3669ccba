package ctl

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// tlsStep is a change of settings, as it is described before and after it is made.
type tlsStep struct{ todo, done string }

var (
	requireHTTPS = tlsStep{"set -tls-required", "-tls-required is already set"}
	requireMTLS  = tlsStep{"set -cluster-tls=require", "-cluster-tls=require is already set"}
	requireBoth  = tlsStep{"require TLS", "TLS is already required"}
)

// tlsVerdict is the conclusion of tls status.
type tlsVerdict struct {
	step tlsStep
	// isDone is true if every replica already has the step's settings.
	isDone bool
	// problems is empty if the step is safe, as far as the command can see.
	problems []string
	// needsCA is true if the step redirects clients that may not trust the CA.
	needsCA bool
	// unchecked has the addresses that the operator must check, each with the reason.
	unchecked []string
}

func (s TLSStatus) all(holds func(ReplicaTLS) bool) bool {
	return !slices.ContainsFunc(s.Replicas, func(r ReplicaTLS) bool { return !holds(r) })
}

func (r ReplicaTLS) hasNoHTTPS() bool    { return r.HTTPS == httpsOff }
func (r ReplicaTLS) hasNoMTLS() bool     { return !r.Mode.Enabled() }
func (r ReplicaTLS) requiresHTTPS() bool { return r.HTTPS == httpsRequired }
func (r ReplicaTLS) requiresMTLS() bool  { return r.Mode == api.TLSRequire }

// decideTLS judges both settings together, unless the cluster uses only one kind of TLS or only
// -tls-required has problems.
func decideTLS(status TLSStatus, members []api.Member, window time.Duration) tlsVerdict {
	v := tlsVerdict{needsCA: len(status.PlainClients) > 0}
	httpsDone, mtlsDone := status.all(ReplicaTLS.requiresHTTPS), status.all(ReplicaTLS.requiresMTLS)
	switch offersHTTPS := !status.all(ReplicaTLS.hasNoHTTPS); {
	case status.ClusterSafe && !offersHTTPS:
		v.step, v.isDone = requireMTLS, mtlsDone
	case status.ClusterSafe && !status.HTTPSSafe, offersHTTPS && status.all(ReplicaTLS.hasNoMTLS):
		v.step, v.isDone = requireHTTPS, httpsDone
	default:
		v.step, v.isDone = requireBoth, httpsDone && mtlsDone
	}

	for _, r := range status.Replicas {
		lacks := r.Lacks
		if v.step == requireHTTPS {
			lacks = r.HTTPSLacks
		}
		if lacks != "" {
			v.problems = append(v.problems, r.Name+": "+lacks)
		}
	}
	for _, t := range status.RedirectTargets {
		if t.Result == probeFailed {
			v.problems = append(v.problems,
				fmt.Sprintf("clients are redirected to https://%s, which fails: %s", t.Address, t.Cause))
		} else if t.Result == probeUnchecked && !hostaddr.IsLoopback(t.Address) {
			v.unchecked = append(v.unchecked, fmt.Sprintf("https://%s is unchecked: %s", t.Address, t.Cause))
		}
	}
	if slices.ContainsFunc(status.PlainClients, needsHTTPSAddress) {
		v.problems = append(v.problems,
			fmt.Sprintf("clients that may not follow a redirect used plain HTTP in the last %s (--since): "+
				"give them the CA and https:// addresses", output.HumanDuration(window)),
			"nsqadmin is the exception: it needs only the CA, and exits if an address starts with https://")
	}
	for _, m := range members {
		if len(m.ClientTLS.Hosts) == 0 && len(recentPlainClients([]api.Member{m}, window)) > 0 {
			v.unchecked = append(v.unchecked,
				fmt.Sprintf("every address that %s's clients use is unchecked: it does not report them", m.Name))
		}
	}
	return v
}

func (v tlsVerdict) headline() string {
	var conditions []string
	if v.needsCA {
		conditions = append(conditions, "the listed clients trust the CA")
	}
	if len(v.unchecked) > 0 {
		conditions = append(conditions, "these addresses pass a check by hand")
	}
	onlyIf := " only if " + strings.Join(conditions, " and ")
	switch {
	case len(v.problems) > 0 && v.isDone:
		return v.step.done + ", but something needs attention"
	case len(v.problems) > 0:
		return "Not yet safe to " + v.step.todo
	case len(conditions) > 0 && v.isDone:
		return v.step.done + ". That is safe" + onlyIf
	case len(conditions) > 0:
		return "It is safe to " + v.step.todo + onlyIf
	case v.isDone:
		return v.step.done
	}
	return "It is safe to " + v.step.todo
}

func (v tlsVerdict) write(pg *output.Page) {
	details := slices.Concat(v.problems, v.unchecked)
	if len(details) == 0 {
		pg.Paragraph("%s.", v.headline())
		return
	}
	pg.Paragraph("%s:", v.headline())
	for _, line := range details {
		pg.Line("  %s", line)
	}
	if len(v.unchecked) > 0 {
		pg.Paragraph("From a client's machine, check that each unchecked address serves lookups over HTTPS. " +
			"A proxy there must pass TLS through, or use HTTPS to reach the replicas. " +
			"See docs/tls.md#checking-an-address-by-hand")
	}
}

// writeTLSNotes prints what the verdict does not cover.
func writeTLSNotes(pg *output.Page, status TLSStatus, members []api.Member) {
	for _, t := range status.RedirectTargets {
		if t.Result == probeUnchecked && hostaddr.IsLoopback(t.Address) {
			pg.Line("HTTPS at %s is unchecked: %s", t.Address, t.Cause)
		}
	}
	if slices.ContainsFunc(status.Replicas, func(r ReplicaTLS) bool { return r.HTTPS == httpsOptional }) {
		pg.Paragraph("Before you set -tls-required, make sure that go-nsq consumers (SSL_CERT_FILE on Linux), " +
			"nsqadmin (-http-client-tls-root-ca-file) and Prometheus (ca_file) trust the CA. They can keep their " +
			"addresses, because they follow the redirect to HTTPS.")
		if slices.ContainsFunc(members, func(m api.Member) bool { return !m.ClientTLS.NsqdExempt }) {
			pg.Paragraph("nsqds are not listed. They must trust the CA too, unless every replica has -tls-exempt-nsqd.")
		}
	}
	needsSidecar := func(m api.Member) bool { return m.ClientTLS.Required && m.ClientTLS.CertificateRequired }
	if slices.ContainsFunc(members, needsSidecar) {
		pg.Paragraph("The replicas require a client certificate, which nsqd cannot present. New topics miss " +
			"messages unless a sidecar presents one for each nsqd, which this command cannot check.")
	}
	switch offersHTTPS := !status.all(ReplicaTLS.hasNoHTTPS); {
	case offersHTTPS && status.all(ReplicaTLS.hasNoMTLS):
		pg.Paragraph("The replicas do not use mTLS. Before -cluster-tls=require, start them with -cluster-tls=prefer.")
	case status.ClusterSafe && !offersHTTPS:
		pg.Paragraph("Only -cluster-tls was checked. To check clients too, run this version with -tls-cert.")
	case status.ClusterSafe && !status.HTTPSSafe && !status.all(ReplicaTLS.requiresMTLS):
		pg.Paragraph("-cluster-tls=require can be set now, because it affects only the replicas.")
	}
}
