package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/enroll"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/internal/files/textfile"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

func (p *program) exportCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "export",
		Short: "Print topics and channels in the format that apply reads",
		Long: `export prints all topics and their channels as a TOML file for
'lookupctl apply'. It omits ephemeral topics and channels. It also works with
nsqlookupd.`,
		Example: `  lookupctl export > topics.toml
  lookupctl export | lookupctl --addr nsqlookupd1:4161 apply -f -   # copy to an nsqlookupd`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			topics, err := p.present(ctx)
			if err != nil {
				return err
			}
			return p.show(Topology{topics}, func(pg *page) { pg.WriteString(topics.String()) })
		}),
	}
}

// present returns the registry's topics and channels, excluding ephemeral ones.
func (p *program) present(ctx context.Context) (topology.Topics, error) {
	topics, err := p.channelsOf(ctx, p.client, linearizable, "from this cluster", func(string) bool { return true })
	return topology.Topics(topics).Lasting(), err
}

func (p *program) applyCommand() *cobra.Command {
	var file string
	var o topology.Options
	var dry bool
	cmd := &cobra.Command{
		Use:   "apply",
		Short: "Create the topics and channels declared in a file",
		Long: `apply compares the topics and channels in a file with the registry, prints the
differences, and creates what is missing. The file lists the channels of each
topic, in the format that 'lookupctl export' prints:

    [topics]
    orders = ["audit", "billing"]
    "orders.eu" = []

If nsqds already have the topic, apply also creates a missing channel on them
through their HTTP API, as nsqadmin does. Otherwise the channel would not
receive their messages. --skip-nsqds turns this off.

Topics and channels that are not in the file are listed but kept. --prune
deletes them, unless they exist on an nsqd, which would register them again. In
that case apply names the nsqds and exits with 1. Use nsqadmin to delete a topic
or channel, and its messages, from the nsqds.

--dry-run changes nothing. It exits with 3 if the same command without --dry-run
would have work to do, and with 0 otherwise.

apply ignores ephemeral topics and channels. It also works with nsqlookupd; run
it against each one, because they do not replicate. If the replicas have an auth
file, apply needs the debug permission to see which channels each nsqd has,
unless you pass --skip-nsqds without --prune.`,
		Example: `  lookupctl apply -f topics.toml --dry-run   # preview the changes
  lookupctl apply -f topics.toml --prune
  lookupctl --addr nsqlookupd1:4161 apply -f topics.toml`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			if file == "" {
				return usagef("apply requires -f FILE")
			}
			declared, err := p.declared(file)
			if err != nil {
				return fmt.Errorf("%w; nothing was changed", err)
			}
			return p.apply(ctx, declared, o, dry)
		}),
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "TOML `file` that declares the topics, or - for standard input")
	cmd.Flags().BoolVar(&o.Prune, "prune", false, "delete topics and channels that are neither in the file nor on an nsqd")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show the differences, and exit with 3 if changes are needed")
	cmd.Flags().BoolVar(&o.SkipNsqds, "skip-nsqds", false, "create channels only in the registry")
	_ = cmd.MarkFlagFilename("file", "toml")
	return cmd
}

func (p *program) declared(file string) (topology.Topics, error) {
	var text string
	var err error
	if file == "-" {
		file = "standard input"
		text, err = textfile.ReadFrom(p.stdin, file, textfile.Large)
	} else {
		text, err = textfile.Read(file, textfile.Large)
	}
	if err != nil {
		return nil, err
	}
	topics, err := topology.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return topics, nil
}

func (p *program) apply(ctx context.Context, declared topology.Topics, o topology.Options, dry bool) error {
	changes, err := p.plan(ctx, declared, o)
	if err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	n := map[string]int{} // number of changes per action
	pg := &page{}
	for _, c := range changes {
		n[c.Action]++
		pg.line("%s", c)
	}
	// Print the plan before carrying it out, so that it is visible if a step hangs or fails.
	if p.flags.output != "json" {
		if err := p.print(pg.Bytes()); err != nil {
			return err
		}
	}
	// missed is set if a channel could not be created on an nsqd.
	var missed error
	if !dry {
		if missed, err = p.makeChanges(ctx, changes); err != nil {
			return err
		}
	}
	if err := p.show(Applied{dry, changes}, func(pg *page) {
		if !dry {
			pg.line("%d created, %d deleted", n[topology.Create], n[topology.Delete])
		}
	}); err != nil {
		return err
	}
	switch held := n[topology.Held]; {
	case missed != nil:
		return fmt.Errorf("%w; the channel will not receive that nsqd's messages%s, then run apply again", missed,
			adviceOnNsqd(missed))
	case dry && n[topology.Create]+n[topology.Delete]+held > 0:
		return differsError{
			fmt.Sprintf("the registry differs: %d to create, %d to delete, %d still on nsqds; nothing was changed",
				n[topology.Create], n[topology.Delete], held)}
	case held > 0:
		return fmt.Errorf(
			"%d not deleted, because nsqds would register them again; use nsqadmin to delete them and their messages", held)
	}
	return nil
}

// plan returns the changes that make the registry match the declared topics.
func (p *program) plan(ctx context.Context, declared topology.Topics, o topology.Options) ([]topology.Change, error) {
	present, err := p.present(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the registry: %w", err)
	}
	holders := func(string, string) []string { return nil }
	if o.Prune || !o.SkipNsqds {
		if holders, err = p.client.holders(ctx); err != nil {
			return nil, fmt.Errorf("list the nsqds' topics and channels: %w", err)
		}
	}
	return topology.Plan(declared, present, holders, o), nil
}

// nsqdAPI returns a client for nsqds. It never sends the token, which is meant for replicas only.
func (p *program) nsqdAPI() nsqdapi.Client {
	return nsqdapi.Client{HTTP: nsqdapi.NewHTTP(host.Host{}, p.shown.files, p.client.timeout)}
}

// adviceOnNsqd returns a suffix for an error message with the next step after a failed request to
// an nsqd.
func adviceOnNsqd(err error) string {
	if errors.As(err, new(*nsqdapi.Error)) {
		return "; check the nsqd's log"
	}
	return cmp.Or(adviceOnTLS(err), "; make its HTTP port reachable from this machine")
}

// holders returns a function that lists the nsqds on which a topic or channel exists.
func (c *client) holders(ctx context.Context) (func(topic, channel string) []string, error) {
	var rows map[string][]Producer // keyed by category:topic:channel
	if err := c.get(ctx, debugPath, nil, &rows); err != nil {
		return nil, err
	}
	return func(topic, channel string) []string {
		category := "topic"
		if channel != "" {
			category = "channel"
		}
		var nsqds []string
		for _, row := range rows[category+":"+topic+":"+channel] {
			nsqds = append(nsqds, row.httpAddress())
		}
		slices.Sort(nsqds)
		return slices.Compact(nsqds)
	}, nil
}

func (p *program) enrollCommand() *cobra.Command {
	var all, keep bool
	cmd := &cobra.Command{
		Use:   "enroll [NODE…]",
		Short: "Point running nsqds at every replica",
		Long: `enroll reconfigures running nsqds to register with every replica, so an nsqd can
be started with a single address. It updates the lookupd addresses of each NODE,
or of every registered nsqd with --all, through the nsqd's HTTP API. The old
addresses are removed only after the nsqd has connected to every replica, so it
never drops out of lookups.

The change is lost when the nsqd restarts. enroll prints the nsqd flags that
make it permanent.

NODE is a name from 'lookupctl nodes'. For an nsqd that is not registered yet,
use its HTTP address (host:port).`,
		Example: `  lookupctl enroll nsqd1:4151
  lookupctl enroll --all
  lookupctl enroll --keep nsqd1:4151   # stay registered with nsqlookupd too`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			if all == (len(args) > 0) {
				return usagef("enroll requires either NODE or --all")
			}
			return p.enroll(ctx, args, keep)
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "enroll every registered nsqd")
	cmd.Flags().BoolVar(&keep, "keep", false, "add the replicas' addresses without removing any others")
	return cmd
}

// enroll reconfigures the named nsqds, or all registered nsqds if names is empty.
func (p *program) enroll(ctx context.Context, names []string, keep bool) error {
	s, err := p.client.status(ctx)
	if err != nil {
		return err
	}
	replicas, unknown := enroll.Replicas(s.Members)
	if len(replicas) == 0 {
		return errors.New("no replica accepts nsqds; see 'lookupctl members'")
	}
	for _, name := range unknown {
		p.note("the address of %s is unknown; run enroll again when it is back up", name)
	}
	nodes, err := p.nsqdAddresses(ctx, names)
	if err != nil {
		return err
	}
	nsqds := p.nsqdAPI()
	defer nsqds.HTTP.CloseIdleConnections()
	c := enroll.Cluster{
		Replicas:  replicas,
		Nsqds:     nsqds,
		Connected: p.client.nsqds,
		Keep:      keep,
		Patience:  p.client.timeout,
		PollEvery: p.pollEvery,
	}
	result := Enrolled{Nsqds: []enroll.Nsqd{}, Flags: []string{}}
	for _, r := range replicas {
		result.Flags = append(result.Flags, "-lookupd-tcp-address="+r.TCP)
	}
	var mu sync.Mutex // guards result and failures
	var failures []error
	err = forEach(ctx, p, "reconfiguring nsqds", nodes, func(ctx context.Context, node string) error {
		n, err := c.Enroll(ctx, node)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failures = append(failures, fmt.Errorf("%w%s", err, adviceOnTLS(err)))
		}
		if err == nil || !slices.Equal(n.Before, n.After) {
			result.Nsqds = append(result.Nsqds, n)
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	slices.SortFunc(result.Nsqds, func(a, b enroll.Nsqd) int { return strings.Compare(a.Node, b.Node) })
	if len(result.Nsqds) > 0 || len(failures) == 0 {
		err = p.show(result, func(pg *page) { writeEnrolled(pg, result, keep) })
	}
	for _, failure := range failures[min(1, len(failures)):] {
		p.note("%v", failure)
	}
	if err == nil && len(failures) > 0 {
		err = failures[0]
	}
	return err
}

func writeEnrolled(pg *page, e Enrolled, keep bool) {
	rows := [][]cell{head("NODE", "BEFORE", "AFTER")}
	for _, n := range e.Nsqds {
		rows = append(rows, cells(n.Node, orDash(strings.Join(n.Before, ", ")), orDash(strings.Join(n.After, ", "))))
	}
	pg.table(rows)
	pg.line("")
	where := "instead of its current ones"
	if keep {
		where = "in addition to its current ones"
	}
	pg.line("This change is lost when an nsqd restarts. To make it permanent, use these flags %s:", where)
	pg.line("%s", strings.Join(e.Flags, " "))
}

// nsqdAddresses returns the HTTP addresses of the named nsqds, or of all registered nsqds if names
// is empty.
func (p *program) nsqdAddresses(ctx context.Context, names []string) (addresses []string, err error) {
	nodes, err := p.client.nodes(ctx, linearizable)
	if err != nil {
		return nil, err
	}
	known := make(map[string]string)
	for _, n := range nodes {
		known[n.Node] = n.httpAddress()
	}
	if len(names) == 0 {
		if names = nodeNames(nodes); len(names) == 0 {
			return nil, errors.New("no nsqds are registered; specify one by its HTTP address, such as nsqd1:4151")
		}
	}
	for _, name := range names {
		found := matchNodes(nodes, name)
		_, _, invalid := net.SplitHostPort(name)
		switch {
		case len(found) == 1:
			addresses = append(addresses, known[found[0]])
		case len(found) > 1:
			return nil, fmt.Errorf("%s matches several nsqds; choose one of: %s", name, abbreviate(found, 10))
		case invalid != nil:
			return nil, fmt.Errorf("nsqd %s is not registered; specify its HTTP address, such as nsqd1:4151", name)
		default:
			addresses = append(addresses, name)
		}
	}
	return addresses, nil
}
