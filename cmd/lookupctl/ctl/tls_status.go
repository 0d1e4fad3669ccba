package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

const (
	defaultPlainWindow = 10 * time.Minute

	// consumerPollTime is how long a replica must run before lookupctl assumes that every plain
	// HTTP client has contacted the replica. Consumers poll once a minute by default, plus up to
	// 30% of jitter.
	consumerPollTime = 80 * time.Second
)

// The values of ReplicaTLS.HTTPS.
const (
	httpsOff      = "off"
	httpsOptional = "optional"
	httpsRequired = "required"
)

func (p *program) tlsStatusCommand() *cobra.Command {
	var since time.Duration
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Check whether it is safe to require TLS",
		Long: `status shows each replica's TLS settings and certificate, and the clients that
recently used plain HTTP. Each replica with -tls-cert remembers its last 10
plain HTTP clients for a day. The last lines tell you whether it is safe to set
-cluster-tls=require and -tls-required, or what to do first. Requiring TLS is
not called safe until 80 seconds after a restart, so that consumers have polled.
A client is listed for --since after its last plain request.

nsqadmin, go-nsq and Prometheus follow the redirect to HTTPS, but only if they
trust the CA, which status cannot check. While they are listed, 'safe' is false
and 'safe_with_ca' is true. 'https_safe' is the same verdict for -tls-required
alone, for clusters without mTLS. nsqds are not listed, and need the CA unless
the replicas have -tls-exempt-nsqd. Health checks are never redirected.

status also tries HTTPS wherever the redirect leads: at the last 10 addresses to
which each replica's plain requests were sent, such as a load balancer's, and at
the broadcast address of each replica without -tls-exempt-nsqd. It sends no
credentials, and trusts only the root in --cacert. A failure there is not safe,
and neither is an nsqd that could not fetch a new topic's channels. An address
that cannot be tried from here is listed as unchecked, and changes no verdict.
Once a replica requires TLS, it reports only the addresses that Go programs and
Prometheus use, because they are known to follow the redirect. Through a load
balancer that pins each client to one replica, only that replica is tried.`,
		Example: `  lookupctl tls status
  lookupctl tls status --since 24h   # includes clients that connect rarely
  lookupctl -o json tls status | jq -e .safe`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			if since <= 0 {
				return usagef("--since must be positive, such as 10m")
			}
			s, err := p.client.Status(ctx)
			if err != nil {
				return err
			}
			if why := client.NotInCluster(s); why != "" {
				return errors.New(why)
			}
			s.Members = slices.DeleteFunc(s.Members, func(m api.Member) bool { return m.Role == api.RoleNone })
			targets := p.probeRedirects(ctx, s.Members, since)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			status := assessTLS(s, targets, since, p.clock())
			return p.out.Show(status, func(pg *output.Page) {
				writeReplicaTLS(pg, status.Replicas)
				writePlainClients(pg, status.PlainClients)
				writeUncheckedTargets(pg, targets, s.Members)
				writeTLSVerdict(pg, status, s, since)
			})
		}),
	}
	cmd.Flags().DurationVar(&since, "since", defaultPlainWindow,
		"list the clients that used plain HTTP within this `duration`")
	return cmd
}

// assessTLS decides whether requiring TLS would cut off a replica, an nsqd, or a client that was seen
// within the window.
func assessTLS(s *api.Status, targets []RedirectTarget, window time.Duration, now time.Time) TLSStatus {
	withoutTLS := 0
	offersHTTPS := false
	for _, m := range s.Members {
		if m.ClusterTLS.Until.IsZero() {
			withoutTLS++
		}
		offersHTTPS = offersHTTPS || m.ClientTLS.Enabled
	}

	status := TLSStatus{
		ClusterSafe:     true,
		Replicas:        []ReplicaTLS{},
		PlainClients:    recentPlainClients(s.Members, window),
		RedirectTargets: targets,
	}
	status.HTTPSSafe = offersHTTPS && !slices.ContainsFunc(status.PlainClients, needsHTTPSAddress) &&
		!slices.ContainsFunc(targets, func(t RedirectTarget) bool { return t.Result == probeFailed })
	for _, m := range s.Members {
		lacks := clusterTLSProblem(m, withoutTLS, now)
		status.ClusterSafe = status.ClusterSafe && lacks == ""
		if offersHTTPS {
			problem := httpsProblem(m, s.Findings, window)
			status.HTTPSSafe = status.HTTPSSafe && problem == ""
			lacks = cmp.Or(lacks, problem)
		}
		status.Replicas = append(status.Replicas, ReplicaTLS{
			Name:       m.Name,
			ID:         m.ID,
			ClusterTLS: m.ClusterTLS,
			HTTPS:      httpsMode(m.ClientTLS),
			Lacks:      lacks,
		})
	}
	status.SafeWithCA = status.ClusterSafe && (status.HTTPSSafe || !offersHTTPS)
	status.Safe = status.SafeWithCA && len(status.PlainClients) == 0
	return status
}

func needsHTTPSAddress(c api.PlainClient) bool { return !c.FollowsRedirect }

// clusterTLSProblem returns what must be fixed on a replica before setting -cluster-tls=require, or
// "" if nothing needs fixing. withoutTLS is the number of replicas without a certificate. Plaintext
// connections to those replicas are expected, and do not count as a problem.
func clusterTLSProblem(m api.Member, withoutTLS int, now time.Time) string {
	switch {
	case m.ClusterTLS.Mode == api.TLSOff:
		return "start it with -cluster-tls=prefer"
	case !m.Alive:
		return "bring it back up: " + output.OrDash(m.Health)
	case m.AppliedIndex == 0:
		return "retry: it did not respond in time"
	case m.ClusterTLS.Mode == "":
		return "upgrade it"
	case now.After(m.ClusterTLS.Until) && m.ClusterTLS.ExpiringCA != "":
		return fmt.Sprintf("renew or replace its CA %q", m.ClusterTLS.ExpiringCA)
	case now.After(m.ClusterTLS.Until):
		return "renew its certificate"
	case m.ClusterTLS.Plain > withoutTLS:
		return "check its log: other replicas reject its certificate, or it rejects theirs"
	}
	return ""
}

// httpsProblem returns what must be fixed on a replica before setting -tls-required, or why its list of
// plain HTTP clients may be incomplete. The result is "" if there is no such problem.
func httpsProblem(m api.Member, found []api.Finding, window time.Duration) string {
	c := m.ClientTLS
	missing := min(window, consumerPollTime) - millis(c.ObservedMS)
	switch {
	case !m.Alive:
		return "bring it back up: " + output.OrDash(m.Health)
	case m.AppliedIndex == 0:
		return "retry: it did not respond in time"
	case !c.Enabled:
		return "it does not report its clients: start it with -tls-cert, or upgrade it"
	case hasFailedFetch(m, found):
		return "an nsqd could not fetch the channels of its last new topic: see lookupctl doctor"
	case !c.Required && c.CertificateRequired && !hostaddr.IsLoopback(nsqdAddressOf(m)):
		return "it requires a client certificate, which nsqd cannot present: " +
			"change -tls-client-auth-policy, or broadcast the loopback address of a sidecar that presents it"
	case !c.Required && missing > 0:
		return fmt.Sprintf("retry in %s: it has just started, and consumers poll only once a minute",
			missing.Truncate(time.Second)+time.Second)
	}
	return ""
}

// hasFailedFetch reports whether an nsqd could not fetch the channels of its last new topic from a replica.
func hasFailedFetch(m api.Member, found []api.Finding) bool {
	return slices.ContainsFunc(found, func(f api.Finding) bool {
		return f.Kind == findings.NsqdChannels && slices.Contains(f.Where, m.Name)
	})
}

func httpsMode(c api.ClientTLS) string {
	switch {
	case !c.Enabled:
		return httpsOff
	case c.Required:
		return httpsRequired
	}
	return httpsOptional
}

// recentPlainClients merges the lists of all replicas, keeping each client's most recent request.
func recentPlainClients(members []api.Member, window time.Duration) []api.PlainClient {
	var all []api.PlainClient
	for _, m := range members {
		all = append(all, m.ClientTLS.Plain...)
	}
	slices.SortStableFunc(all, func(a, b api.PlainClient) int { return cmp.Compare(a.AgoMS, b.AgoMS) })
	recent := []api.PlainClient{}
	for _, c := range all {
		listed := slices.ContainsFunc(recent, func(other api.PlainClient) bool {
			return other.Address == c.Address && other.UserAgent == c.UserAgent
		})
		if !listed && millis(c.AgoMS) <= window {
			recent = append(recent, c)
		}
	}
	return recent
}

func writeReplicaTLS(pg *output.Page, replicas []ReplicaTLS) {
	rows := [][]output.Cell{output.Head("NAME", "TLS", "CERTIFICATE", "ISSUER", "EXPIRES", "WITHOUT TLS", "HTTPS")}
	for _, r := range replicas {
		until := "-"
		if !r.Until.IsZero() {
			until = formatExpiry(r.Until, r.ExpiringCA)
		}
		plainPeers := findings.Count(r.Plain, "replica")
		row := output.Cells(r.Name, output.OrDash(r.Mode), output.OrDash(r.Cert), output.OrDash(r.Issuer), until,
			plainPeers, r.HTTPS)
		row[1].Style = output.GoodOrBad(r.Lacks == "")
		rows = append(rows, row)
	}
	pg.Table(rows, "ISSUER", "CERTIFICATE")
	pg.Line("")
}

func writePlainClients(pg *output.Page, clients []api.PlainClient) {
	if len(clients) == 0 {
		return
	}
	rows := [][]output.Cell{output.Head("PLAIN CLIENT", "USER AGENT", "LAST REQUEST", "SEEN", "NEEDS")}
	for _, c := range clients {
		seen := output.HumanDuration(millis(c.AgoMS)) + " ago"
		needs := "the CA"
		if needsHTTPSAddress(c) {
			needs = "the CA, https://"
		}
		rows = append(rows, output.Cells(output.OrDash(c.Address), output.OrDash(c.UserAgent), output.OrDash(c.Path),
			seen, needs))
	}
	pg.Table(rows)
	pg.Line("")
}

func writeUncheckedTargets(pg *output.Page, targets []RedirectTarget, members []api.Member) {
	for _, t := range targets {
		if t.Result == probeUnchecked {
			pg.Line("HTTPS at %s is unchecked: %s", t.Address, t.Cause)
		}
	}
	for _, m := range members {
		if len(m.ClientTLS.Plain) > 0 && len(m.ClientTLS.Hosts) == 0 {
			pg.Line("HTTPS at the addresses that %s's clients use is unchecked: it does not report them", m.Name)
		}
	}
}

func writeTLSVerdict(pg *output.Page, status TLSStatus, s *api.Status, window time.Duration) {
	offers := func(mode string) bool {
		return slices.ContainsFunc(status.Replicas, func(r ReplicaTLS) bool { return r.HTTPS == mode })
	}
	if offers(httpsOptional) {
		pg.Paragraph("Before you set -tls-required, make sure that go-nsq consumers (SSL_CERT_FILE), " +
			"nsqadmin (-http-client-tls-root-ca-file) and Prometheus (ca_file) trust the CA. They can keep their " +
			"addresses, because they follow the redirect to HTTPS.")
		if slices.ContainsFunc(s.Members, func(m api.Member) bool { return !m.ClientTLS.NsqdExempt }) {
			pg.Paragraph("nsqds are not listed. They must trust the CA too, unless every replica has -tls-exempt-nsqd.")
		}
	}
	needsSidecar := func(m api.Member) bool { return m.ClientTLS.Required && m.ClientTLS.CertificateRequired }
	if slices.ContainsFunc(s.Members, needsSidecar) {
		pg.Paragraph("The replicas require a client certificate, which nsqd cannot present. New topics miss " +
			"messages unless a sidecar presents one for each nsqd, which this command cannot check.")
	}
	offersHTTPS := offers(httpsOptional) || offers(httpsRequired)
	usesMTLS := slices.ContainsFunc(status.Replicas, func(r ReplicaTLS) bool { return r.Mode.Enabled() })
	onlyHTTPS := offersHTTPS && !usesMTLS
	if onlyHTTPS {
		pg.Paragraph("The replicas do not use mTLS. Before -cluster-tls=require, start them with -cluster-tls=prefer.")
	}
	switch {
	case status.Safe && offersHTTPS:
		pg.Line("It is safe to require TLS.")
		return
	case status.Safe:
		pg.Paragraph("Only -cluster-tls=require is safe. To check clients too, run this version with -tls-cert.")
		return
	case status.SafeWithCA:
		pg.Paragraph("It is safe to require TLS only if the listed clients trust the CA.")
		return
	case onlyHTTPS && status.HTTPSSafe && len(status.PlainClients) == 0:
		pg.Line("It is safe to set -tls-required.")
		return
	case onlyHTTPS && status.HTTPSSafe:
		pg.Line("It is safe to set -tls-required only if the listed clients trust the CA.")
		return
	case (onlyHTTPS || status.ClusterSafe) && !offers(httpsOptional) && !offers(httpsOff):
		pg.Line("-tls-required is already set, but something needs attention:")
	case onlyHTTPS:
		pg.Line("Not yet safe to set -tls-required:")
	case status.ClusterSafe:
		pg.Line("Not yet safe to set -tls-required, although -cluster-tls=require is:")
	default:
		pg.Line("Not yet safe to require TLS:")
	}
	for i, r := range status.Replicas {
		if onlyHTTPS {
			r.Lacks = httpsProblem(s.Members[i], s.Findings, window)
		}
		if r.Lacks != "" {
			pg.Line("  %s: %s", r.Name, r.Lacks)
		}
	}
	for _, t := range status.RedirectTargets {
		if t.Result == probeFailed {
			pg.Line("  clients are redirected to https://%s, which fails: %s", t.Address, t.Cause)
		}
	}
	if slices.ContainsFunc(status.PlainClients, needsHTTPSAddress) {
		pg.Line("  clients that may not follow a redirect used plain HTTP in the last %s (--since): "+
			"give them the CA and https:// addresses", output.HumanDuration(window))
		pg.Line("  nsqadmin is the exception: it needs only the CA, and exits if an address starts with https://")
	}
}
