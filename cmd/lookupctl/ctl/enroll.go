package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/enroll"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func (p *program) enrollCommand() *cobra.Command {
	var all, keep bool
	var stateFile string
	cmd := &cobra.Command{
		Use:   "enroll [NODE…]",
		Short: "Point running nsqds at every replica",
		Long: `enroll reconfigures running nsqds to register with every replica, so an nsqd can
be started with a single address. It updates the lookupd addresses of each NODE,
or of every registered nsqd with --all, through the nsqd's HTTP API. The old
addresses are removed only after the nsqd has connected to every replica, so it
never drops out of lookups.

Without --keep, every other address is removed, including the lookupds of other
clusters. enroll warns about each one that may still be running, and prints the
commands that put it back.

The change is lost when the nsqd restarts. enroll prints the nsqd flags that
make it permanent.

--state-file is for repeated runs, as from raftlookupd-enroll.timer. enroll then
records the replicas' addresses in that file, and removes only those that no
longer belong to a replica. It prints only changes and errors, and succeeds if
no nsqd is registered.

NODE is a name from 'lookupctl nodes'. For an nsqd that is not registered yet,
use its HTTP address (host:port).`,
		Example: `  lookupctl enroll nsqd1:4151
  lookupctl enroll --all --keep        # after adding a replica
  lookupctl enroll --all               # also remove all other lookupds
  lookupctl enroll --keep nsqd1:4151   # stay registered with nsqlookupd too`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			if all == (len(args) > 0) {
				return usagef("enroll requires either NODE or --all")
			}
			return p.enroll(ctx, args, keep, stateFile)
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "enroll every registered nsqd")
	cmd.Flags().BoolVar(&keep, "keep", false, "add the replicas' addresses without removing any others")
	cmd.Flags().StringVar(&stateFile, "state-file", "",
		"remember the replicas in this `file`, remove only former ones, and print only changes")
	acceptYes(cmd)
	return cmd
}

// enroll reconfigures the named nsqds, or all registered nsqds if no names are given.
func (p *program) enroll(ctx context.Context, names []string, keep bool, stateFile string) error {
	unattended := stateFile != ""
	// This read is linearizable, so the members that are read next are current too.
	nodes, err := p.fleet.NsqdAddresses(ctx, names)
	if err != nil && (!unattended || !errors.Is(err, nsqds.ErrNoNsqds)) {
		return err
	}
	s, err := p.client.Status(ctx)
	if err != nil {
		return err
	}
	replicas, unknown := enroll.Replicas(s.Members)
	if len(replicas) == 0 {
		return errors.New("no replica accepts nsqds; see 'lookupctl members'")
	}
	for _, name := range unknown {
		p.out.Note("the address of %s is unknown; run enroll again when it is back up", name)
	}
	c := enroll.Cluster{
		Replicas:  replicas,
		Nsqds:     p.fleet.API,
		Connected: p.client.Nsqds,
		Keep:      keep || unattended,
		Patience:  min(p.flags.longTimeout, max(p.flags.timeout, nsqdReconnectTime)),
		PollEvery: p.pollEvery,
		Identified: func(node string, as api.Nsqd) {
			p.names.Set(node, as.BroadcastAddress+":"+strconv.Itoa(as.TCPPort))
		},
		SkipUnchanged: unattended,
	}
	if unattended {
		p.out.ProgressEvery = math.MaxInt64 // Progress does not belong in a log.
		if c.Former, err = nsqds.FormerAddresses(stateFile, s.ClusterID, replicas); err != nil {
			p.out.Warn(fmt.Sprintf("--state-file: %v; removed replicas may stay in the nsqds' lists", err))
		}
		if len(unknown) > 0 {
			c.Former = nil // Any of them may belong to such a member.
		}
	}
	result := Enrolled{Nsqds: []enroll.Nsqd{}, Flags: []string{}}
	for _, r := range replicas {
		result.Flags = append(result.Flags, "-lookupd-tcp-address="+r.TCP)
	}
	dropped, nodes, failures := p.fleet.FindDropped(ctx, c, nodes)
	warnings := p.fleet.DescribeDropped(ctx, dropped, replicas)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	p.out.Warn(warnings...)
	var mu sync.Mutex // guards result and failures
	err = client.ForEach(ctx, p.out, "reconfiguring nsqds", nodes, func(ctx context.Context, node string) error {
		n, err := c.Enroll(ctx, node)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failures = append(failures, fmt.Errorf("%w%s", err, client.AdviceOnTLS(err)))
		}
		if len(warnings) > 0 && len(enroll.Without(n.Before, n.After)) > 0 {
			before, _ := json.Marshal(n.Before) // Strings always encode.
			p.out.Note("  to undo: curl -X PUT -d %s %s", findings.Quote(string(before)),
				findings.Quote("http://"+node+"/config/nsqlookupd_tcp_addresses"))
		}
		if (err == nil && !unattended) || !slices.Equal(n.Before, n.After) {
			result.Nsqds = append(result.Nsqds, n)
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	slices.SortFunc(result.Nsqds, func(a, b enroll.Nsqd) int { return strings.Compare(a.Node, b.Node) })
	if len(result.Nsqds) > 0 || len(failures) == 0 {
		err = p.out.Show(result, func(pg *output.Page) { p.writeEnrolled(pg, result, keep, unattended) })
	}
	for _, failure := range failures[min(1, len(failures)):] {
		p.out.Note("%v", failure)
	}
	if err == nil && len(failures) > 0 {
		err = failures[0]
	}
	return err
}

func (p *program) writeEnrolled(pg *output.Page, e Enrolled, keep, unattended bool) {
	if unattended {
		for _, n := range e.Nsqds {
			added, removed := enroll.Without(n.After, n.Before), enroll.Without(n.Before, n.After)
			pg.Line("nsqd %s: added %v, removed %v", p.names.NameOf(n.Node), added, removed)
		}
		return
	}
	rows := [][]output.Cell{output.Head("NODE", "BEFORE", "AFTER")}
	for _, n := range e.Nsqds {
		before, after := strings.Join(n.Before, ", "), strings.Join(n.After, ", ")
		rows = append(rows, output.Cells(p.names.NameOf(n.Node), output.OrDash(before), output.OrDash(after)))
	}
	pg.Table(rows)
	pg.Line("")
	where := "instead of its current ones"
	if keep {
		where = "in addition to its current ones"
	}
	pg.Paragraph("This change is lost when an nsqd restarts. To make it permanent, use these flags %s:", where)
	pg.Line("%s", strings.Join(e.Flags, " "))
}
