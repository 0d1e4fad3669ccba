package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/conformance"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/doctor"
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
				return p.online(p.examineCluster)(cmd, args)
			}
			return p.offline(p.examineMachine)(cmd, args)
		},
	}
}

func (p *program) examineMachine(ctx context.Context, args []string) error {
	if !strings.HasPrefix(args[0], "-") {
		args = append([]string{"-config"}, args...)
	}
	return p.showReport(doctor.Examine(ctx, doctorLimit, doctor.Machine(args, p.env)))
}

func (p *program) examineCluster(ctx context.Context, _ []string) error {
	s, err := p.client.status(ctx)
	if err != nil {
		return err
	}
	c := doctor.Cluster{
		Status:  *s,
		Now:     p.clock(),
		Resolve: net.DefaultResolver.LookupHost,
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

// nsqdReconnectTime is how long an nsqd may take to reconnect to a restarted replica. It notices
// the loss at one PING and reconnects at the next, and PINGs are 15 s apart.
const nsqdReconnectTime = time.Minute

// connectionsLostSince reports whether nsqds may have lost a connection to a replica after since.
// The history records a lost connection only if it was the nsqd's last one, so replica restarts
// count too.
func (c *client) connectionsLostSince(ctx context.Context, since time.Time) bool {
	kinds := []history.Kind{history.NsqdCut, history.ReplicaStarted, history.ReplicaBack}
	return slices.ContainsFunc(kinds, func(kind history.Kind) bool {
		var answer api.History
		err := c.get(ctx, historyPath, params("kind", kind.String(), "limit", "1"), &answer)
		return err == nil && len(answer.Records) > 0 && answer.Records[0].Time.After(since)
	})
}

// nsqds returns each nsqd with the replicas that it is connected to.
func (c *client) nsqds(ctx context.Context) ([]api.Nsqd, error) {
	var answer api.Nsqds
	err := c.get(ctx, nsqdsPath, nil, &answer)
	return answer.Nsqds, err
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
	pg.line("%s. Checked: %s.", counts, strings.Join(r.Steps, ", "))
	for _, why := range r.NotChecked {
		pg.line("Not checked: %s.", why)
	}
}

func (p *program) writeFinding(pg *page, f api.Finding) {
	look := bold
	switch f.Severity {
	case api.Problem:
		look = bad
	case api.Note:
		look = plain
	}
	pg.fact(strings.ToUpper(string(f.Severity)), look, "%s", f.What)
	pg.fact("  Impact", plain, "%s", f.Why)
	pg.fact("  Fix", plain, "%s", p.asTyped(f.Do))
}

// asTyped adds this invocation's connection flags to each lookupctl command quoted in text, so that
// the command works when pasted. Settings from the environment carry over without flags.
func (p *program) asTyped(text string) string {
	var flags []string
	for _, f := range []struct{ name, value string }{
		{"addr", p.flags.typedAddr}, {"cacert", p.flags.access.caCert}, {"cert", p.flags.access.cert},
		{"key", p.flags.access.key}, {"token-file", p.flags.access.tokenFile},
	} {
		if f.value != "" {
			flags = append(flags, "--"+f.name+" "+findings.Quote(f.value))
		}
	}
	if len(flags) == 0 {
		return text
	}
	typed := strings.ReplaceAll(text, "`lookupctl ", "`lookupctl "+strings.Join(flags, " ")+" ")
	// The tls renew command does not contact a replica.
	return strings.ReplaceAll(typed, strings.Join(flags, " ")+" tls renew", "tls renew")
}

func (p *program) conformanceCommand() *cobra.Command {
	var tcp, http string
	var list bool
	var o conformance.Options
	cmd := &cobra.Command{
		Use:   "conformance [CHECK…]",
		Short: "Test a lookupd for compatibility with nsqlookupd",
		Long: `conformance runs black-box checks against nsqlookupd, raftlookupd or any fork.
It covers the TCP protocol that nsqd uses and the HTTP API that nsqadmin and
consumers use. Without arguments, it runs every check that the flags allow.

By default it is read-only: it sends reads, PINGs, and requests that must be
rejected. It sends nothing that is known to crash nsqlookupd. It does read
/nodes and /debug, which is slow on an nsqlookupd with thousands of nsqds.

With --write, it also creates topics and registers fake nsqds, and removes them
afterwards. The topic names start with conformance- and a random string, and
existing topics and nsqds are never changed. For a few seconds, /nodes and
nsqadmin list nsqds whose addresses end in .invalid. Point --tcp and --http at
the same process, not at a load balancer. conformance also cleans up after
Ctrl-C, and lists any topics that it could not delete.

With --write --slow, it also waits for a tombstone to expire, which takes 45
seconds by default.

Each check is either required or a known difference between implementations. The
exit code is 0 if all required checks pass, and 1 otherwise.`,
		Example: `  lookupctl conformance --http lookup1:4161                      # read-only, with TCP port 4160
  lookupctl conformance --tcp lookup1:4160 --http http://lookup1:4161 --write
  lookupctl conformance --write tombstone ephemeral-topic        # two checks, on this machine
  lookupctl conformance --list
  lookupctl -o json conformance --write | jq '.checks[] | select(.outcome == "fail")'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Only = args
			if o.Slow && !o.Write {
				return usagef("--slow requires --write")
			}
			if list {
				return p.offline(func(context.Context, []string) error { return p.listChecks(o) })(cmd, args)
			}
			if http != "" {
				if err := cmd.Flags().Set("addr", http); err != nil {
					return err
				}
				p.flags.addrs = []string{http}
			}
			return p.online(func(ctx context.Context, _ []string) error { return p.conform(ctx, tcp, o) })(cmd, args)
		},
	}
	f := cmd.Flags()
	f.StringVar(&http, "http", "", "HTTP `address` of the lookupd (default --addr)")
	f.StringVar(&tcp, "tcp", "",
		"TCP `address` of the lookupd (default port 4160 on the --http host)")
	f.BoolVar(&o.Write, "write", false, "also run checks that create temporary topics and nsqds")
	f.BoolVar(&o.Slow, "slow", false, "also wait for a tombstone to expire")
	f.BoolVar(&list, "list", false, "list the checks without running them")
	return cmd
}

func (p *program) listChecks(o conformance.Options) error {
	checks, err := conformance.List(o)
	if err != nil {
		return usagef("%v; list the checks with --list", err)
	}
	return p.show(conformance.Verdict{NotRun: len(checks), Checks: checks, Left: []string{}}, func(pg *page) {
		rows := [][]cell{head("CHECK", "NEEDS", "KIND", "EXPECTED", "SOURCE")}
		for _, c := range checks {
			needs := map[string]string{
				conformance.NeedsWrite: "--write",
				conformance.NeedsSlow:  "--write --slow",
			}[c.Needs]
			kind := "required"
			if c.Difference != "" {
				kind = "known difference"
			}
			rows = append(rows, cells(c.ID, orDash(needs), kind, c.Expected, c.Source))
		}
		pg.table(rows)
	})
}

// defaultTCPPort is the port on which nsqlookupd and raftlookupd accept nsqd connections.
const defaultTCPPort = "4160"

func (p *program) conform(ctx context.Context, tcp string, o conformance.Options) error {
	if len(p.client.addrs) != 1 {
		return usagef("conformance tests one lookupd, but %d addresses were given; choose one with --http", len(p.client.addrs))
	}
	base, err := url.Parse(p.client.addrs[0])
	if err != nil {
		return err
	}
	if tcp = cmp.Or(tcp, base.Hostname()); !strings.Contains(tcp, ":") || net.ParseIP(tcp) != nil {
		tcp = net.JoinHostPort(tcp, defaultTCPPort)
	}
	if o.Slow {
		p.note("waiting for a tombstone to expire, which takes 45 seconds by default")
	}
	v, err := conformance.Run(ctx, conformance.Target{
		TCP:     tcp,
		HTTP:    base.String(),
		Client:  p.client.http,
		Timeout: p.flags.timeout,
	}, o)
	if len(v.Left) > 0 {
		p.note("could not delete these test topics; delete them manually: %s", strings.Join(v.Left, ", "))
	}
	if errors.Is(err, conformance.ErrUnknown) {
		return usagef("%v; list the checks with --list", err)
	}
	if err != nil {
		return fmt.Errorf("%w; specify the lookupd's addresses with --http and --tcp", err)
	}
	if err := p.show(v, func(pg *page) { writeVerdict(pg, v) }); err != nil || v.Failed == 0 {
		return err
	}
	return fmt.Errorf("%s failed; see above for details", findings.Count(v.Failed, "required check"))
}

func writeVerdict(pg *page, v conformance.Verdict) {
	looks := map[string]style{conformance.Pass: good, conformance.Fail: bad, conformance.Differs: bold}
	rows := [][]cell{head("CHECK", "RESULT", "EXPECTED")}
	for _, c := range v.Checks {
		if c.Outcome == conformance.NotRun {
			continue
		}
		rows = append(rows, []cell{{c.ID, plain}, {c.Outcome, looks[c.Outcome]}, {c.Expected, plain}})
	}
	pg.table(rows)
	for _, c := range v.Checks {
		if c.Outcome != conformance.Fail && c.Outcome != conformance.Differs {
			continue
		}
		pg.line("")
		pg.fact(c.Outcome, looks[c.Outcome], "%s", c.ID)
		for _, f := range [][2]string{{"at", c.At}, {"expected", c.Want}, {"seen", c.Seen},
			{"known", c.Difference}, {"source", c.Source}} {
			if f[1] != "" {
				pg.fact(f[0], plain, "%s", f[1])
			}
		}
	}
	pg.line("")
	pg.line("%s (version %s): %d passed, %d failed, %d known to differ, %d not run.",
		v.HTTP, orDash(v.Version), v.Passed, v.Failed, v.Differs, v.NotRun)
	if v.NotRun > 0 {
		pg.line("To run all checks, add --write --slow. See --help for their side effects.")
	}
}
