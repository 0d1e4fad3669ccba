package ctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/doctor"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// doctorLimit is the overall time limit of the doctor command.
const doctorLimit = 15 * time.Second

func (p *program) doctorCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "doctor [FILE] [FLAG…]",
		Short: "Diagnose a running cluster, or a machine before startup",
		Long: `doctor looks for problems and explains how to fix each one.

Without arguments, it checks the running cluster. It reports the findings that
'lookupctl members' shows, and then checks each replica's reachability, address,
certificate and clock from this machine. It also reports nsqds whose lookupd
addresses do not suit the replicas' -without-quorum setting.

Given a replica's configuration FILE, or its flags after --, doctor checks this
machine instead: the configuration, the disk and its speed, the open file limit,
ports, certificates and addresses. It also checks that the replicas in -join
respond over TCP and UDP and accept this machine's certificate or key. Run it as
the user that runs the replica.

The exit code is 1 if doctor finds a problem. Warnings and notes do not affect
it.`,
		Example: `  lookupctl doctor
  lookupctl doctor /etc/raftlookupd.toml
  lookupctl doctor -- -data-path /var/lib/raftlookupd -join lookup1,lookup2,lookup3
  lookupctl -o json doctor | jq -r '.findings[].what'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return p.online(p.checkCluster)(cmd, args)
			}
			return p.offline(p.checkMachine)(cmd, args)
		},
	}
}

func (p *program) checkMachine(ctx context.Context, args []string) error {
	if !strings.HasPrefix(args[0], "-") {
		args = append([]string{"-config"}, args...)
	}
	return p.showReport(doctor.Examine(ctx, doctorLimit, doctor.Machine(p.host, args, p.env)))
}

func (p *program) checkCluster(ctx context.Context, _ []string) error {
	s, err := p.client.status(ctx)
	if err != nil {
		return err
	}
	c := doctor.Cluster{
		Status:  *s,
		Now:     p.clock(),
		Resolve: p.host.LookupHost,
		Answer: func(ctx context.Context, m api.Member) doctor.Answer {
			return doctor.Ask(ctx, p.client.http, schemeOf(p.client.serving())+"://"+m.Addresses.HTTP)
		},
	}
	if c.Nsqds, err = p.client.nsqds(ctx); err != nil {
		p.note("skipped the nsqd checks: %v", err)
	}
	c.Reconnecting = p.client.connectionsLostSince(ctx, c.Now.Add(-nsqdReconnectTime))
	return p.showReport(c.Examine(ctx, doctorLimit))
}

// nsqdReconnectTime is how long an nsqd may take to reconnect to a restarted replica. The nsqd
// notices the loss at one PING and reconnects at the next, and PINGs are 15 s apart.
const nsqdReconnectTime = time.Minute

// connectionsLostSince reports whether nsqds may have lost a connection to a replica after the
// given time. The history records a disconnection only if it was the nsqd's last connection. To
// catch the other cases, this method assumes that every replica restart disconnected some nsqds.
func (c *client) connectionsLostSince(ctx context.Context, since time.Time) bool {
	kinds := []history.Kind{history.NsqdCut, history.ReplicaStarted, history.ReplicaBack}
	return slices.ContainsFunc(kinds, func(kind history.Kind) bool {
		var answer api.History
		err := c.get(ctx, historyPath, params("kind", kind.String(), "limit", "1"), &answer)
		return err == nil && len(answer.Records) > 0 && answer.Records[0].Time.After(since)
	})
}

func (p *program) showReport(r doctor.Report) error {
	if err := p.show(r, func(pg *page) { p.writeReport(pg, r) }); err != nil || r.Problems == 0 {
		return err
	}
	return fmt.Errorf("%s found; see above for details", findings.Count(r.Problems, "problem"))
}

func (p *program) writeReport(pg *page, r doctor.Report) {
	for _, f := range r.Findings {
		p.writeFinding(pg, f)
		pg.line("")
	}
	counts := findings.Count(r.Problems, "problem") + ", " + findings.Count(r.Warnings, "warning")
	if r.Notes > 0 {
		counts += ", " + findings.Count(r.Notes, "note")
	}
	pg.paragraph("%s. Checked: %s.", counts, strings.Join(r.Steps, ", "))
	for _, why := range r.NotChecked {
		pg.paragraph("Not checked: %s.", why)
	}
}
