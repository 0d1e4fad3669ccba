package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/conformance"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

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
			return p.online(func(ctx context.Context, _ []string) error {
				return p.runConformance(ctx, tcp, o)
			})(cmd, args)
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
	listed := conformance.Verdict{NotRun: len(checks), Checks: checks, Left: []string{}}
	return p.out.Show(listed, func(pg *output.Page) {
		rows := [][]output.Cell{output.Head("CHECK", "NEEDS", "KIND", "EXPECTED", "SOURCE")}
		for _, c := range checks {
			needs := map[string]string{
				conformance.NeedsWrite: "--write",
				conformance.NeedsSlow:  "--write --slow",
			}[c.Needs]
			kind := "required"
			if c.Difference != "" {
				kind = "known difference"
			}
			rows = append(rows, output.Cells(c.ID, output.OrDash(needs), kind, c.Expected, c.Source))
		}
		pg.Table(rows, "SOURCE", "KIND")
	})
}

// defaultTCPPort is the port on which nsqlookupd and raftlookupd accept nsqd connections.
const defaultTCPPort = "4160"

func (p *program) runConformance(ctx context.Context, tcp string, o conformance.Options) error {
	if len(p.client.Addrs) != 1 {
		return usagef("conformance tests one lookupd, but %d addresses were given; choose one with --http",
			len(p.client.Addrs))
	}
	base, err := url.Parse(p.client.Addrs[0])
	if err != nil {
		return err
	}
	if tcp = cmp.Or(tcp, base.Hostname()); !strings.Contains(tcp, ":") || net.ParseIP(tcp) != nil {
		tcp = net.JoinHostPort(tcp, defaultTCPPort)
	}
	if o.Slow {
		p.out.Note("waiting for a tombstone to expire, which takes 45 seconds by default")
	}
	v, err := conformance.Run(ctx, conformance.Target{
		Host:    p.host,
		TCP:     tcp,
		HTTP:    base.String(),
		Client:  p.client.HTTP,
		Timeout: p.flags.timeout,
	}, o)
	if len(v.Left) > 0 {
		p.out.Note("could not delete these test topics; delete them manually: %s", strings.Join(v.Left, ", "))
	}
	if errors.Is(err, conformance.ErrUnknown) {
		return usagef("%v; list the checks with --list", err)
	}
	if err != nil {
		return fmt.Errorf("%w; specify the lookupd's addresses with --http and --tcp", err)
	}
	if err := p.out.Show(v, func(pg *output.Page) { writeVerdict(pg, v) }); err != nil || v.Failed == 0 {
		return err
	}
	return fmt.Errorf("%s failed; see above for details", findings.Count(v.Failed, "required check"))
}

func writeVerdict(pg *output.Page, v conformance.Verdict) {
	looks := map[string]output.Style{
		conformance.Pass:    output.Good,
		conformance.Fail:    output.Bad,
		conformance.Differs: output.Bold,
	}
	rows := [][]output.Cell{output.Head("CHECK", "RESULT", "EXPECTED")}
	for _, c := range v.Checks {
		if c.Outcome == conformance.NotRun {
			continue
		}
		rows = append(rows, append(output.Cells(c.ID), looks[c.Outcome].Cell(c.Outcome), output.Plain.Cell(c.Expected)))
	}
	pg.Table(rows)
	for _, c := range v.Checks {
		if c.Outcome != conformance.Fail && c.Outcome != conformance.Differs {
			continue
		}
		pg.Line("")
		pg.Fact(c.Outcome, looks[c.Outcome], "%s", c.ID)
		for _, f := range [][2]string{{"at", c.At}, {"expected", c.Want}, {"seen", c.Seen},
			{"known", c.Difference}, {"source", c.Source}} {
			if f[1] != "" {
				pg.Fact(f[0], output.Plain, "%s", f[1])
			}
		}
	}
	pg.Line("")
	pg.Paragraph("%s (version %s): %d passed, %d failed, %d known to differ, %d not run.",
		v.HTTP, output.OrDash(v.Version), v.Passed, v.Failed, v.Differs, v.NotRun)
	if v.NotRun > 0 {
		pg.Line("To run all checks, add --write --slow. See --help for their side effects.")
	}
}
