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
and 'safe_with_ca' is true. nsqds need the CA too, and are not listed. Health
checks are not listed either, because they are never redirected.`,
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
			status := assessTLS(s.Members, since, p.clock())
			return p.out.Show(status, func(pg *output.Page) {
				writeReplicaTLS(pg, status.Replicas)
				writePlainClients(pg, status.PlainClients)
				writeTLSVerdict(pg, status, since)
			})
		}),
	}
	cmd.Flags().DurationVar(&since, "since", defaultPlainWindow,
		"list the clients that used plain HTTP within this `duration`")
	return cmd
}

// assessTLS decides whether requiring TLS would cut off a replica, or a client that was seen within
// the window.
func assessTLS(members []api.Member, window time.Duration, now time.Time) TLSStatus {
	members = slices.DeleteFunc(slices.Clone(members), func(m api.Member) bool { return m.Role == api.RoleNone })
	withoutTLS := 0
	offersHTTPS := false
	for _, m := range members {
		if m.ClusterTLS.Until.IsZero() {
			withoutTLS++
		}
		offersHTTPS = offersHTTPS || m.ClientTLS.Enabled
	}

	status := TLSStatus{
		ClusterSafe:  true,
		Replicas:     []ReplicaTLS{},
		PlainClients: recentPlainClients(members, window),
	}
	status.SafeWithCA = !slices.ContainsFunc(status.PlainClients, needsHTTPSAddress)
	for _, m := range members {
		lacks := clusterTLSProblem(m, withoutTLS, now)
		status.ClusterSafe = status.ClusterSafe && lacks == ""
		if lacks == "" && offersHTTPS {
			lacks = httpsProblem(m.ClientTLS, window)
		}
		status.SafeWithCA = status.SafeWithCA && lacks == ""
		status.Replicas = append(status.Replicas, ReplicaTLS{
			Name:       m.Name,
			ID:         m.ID,
			ClusterTLS: m.ClusterTLS,
			HTTPS:      httpsMode(m.ClientTLS),
			Lacks:      lacks,
		})
	}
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

// httpsProblem returns why a replica's list of plain HTTP clients may be incomplete, or "" if the
// list can be trusted.
func httpsProblem(c api.ClientTLS, window time.Duration) string {
	missing := min(window, consumerPollTime) - millis(c.ObservedMS)
	switch {
	case !c.Enabled:
		return "it does not report its clients: start it with -tls-cert, or upgrade it"
	case !c.Required && missing > 0:
		return fmt.Sprintf("retry in %s: it has just started, and consumers poll only once a minute",
			missing.Truncate(time.Second)+time.Second)
	}
	return ""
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

func writeTLSVerdict(pg *output.Page, status TLSStatus, window time.Duration) {
	offers := func(mode string) bool {
		return slices.ContainsFunc(status.Replicas, func(r ReplicaTLS) bool { return r.HTTPS == mode })
	}
	if offers(httpsOptional) {
		pg.Paragraph("Before you set -tls-required, make sure that nsqds and go-nsq consumers (SSL_CERT_FILE), " +
			"nsqadmin (-http-client-tls-root-ca-file) and Prometheus (ca_file) trust the CA. They can keep their " +
			"addresses, because they follow the redirect to HTTPS. nsqds are not listed.")
	}
	switch {
	case status.Safe && (offers(httpsOptional) || offers(httpsRequired)):
		pg.Line("It is safe to require TLS.")
		return
	case status.Safe:
		pg.Paragraph("Only -cluster-tls=require is safe. To check clients too, run this version with -tls-cert.")
		return
	case status.SafeWithCA:
		pg.Paragraph("It is safe to require TLS only if the listed clients trust the CA.")
		return
	case status.ClusterSafe:
		pg.Line("Not yet safe to set -tls-required, although -cluster-tls=require is:")
	default:
		pg.Line("Not yet safe to require TLS:")
	}
	for _, r := range status.Replicas {
		if r.Lacks != "" {
			pg.Line("  %s: %s", r.Name, r.Lacks)
		}
	}
	if slices.ContainsFunc(status.PlainClients, needsHTTPSAddress) {
		pg.Line("  clients that may not follow a redirect used plain HTTP in the last %s (--since): "+
			"give them the CA and https:// addresses", output.HumanDuration(window))
		pg.Line("  nsqadmin is the exception: it needs only the CA, and exits if an address starts with https://")
	}
}
