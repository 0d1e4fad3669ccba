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
		Short: "Print the topics and channels as a file for apply",
		Long: `export prints all topics with their channels, in the form that 'lookupctl apply' reads. Ephemeral
ones are left out. It works with nsqlookupd too.`,
		Example: `  lookupctl export > topics.toml
  lookupctl export | lookupctl --addr nsqlookupd1:4161 apply -f -   # creates them at an nsqlookupd`,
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
	topics, err := p.channelsOf(ctx, p.client, linearizable, "here", func(string) bool { return true })
	return topology.Topics(topics).Lasting(), err
}

func (p *program) applyCommand() *cobra.Command {
	var file string
	var o topology.Options
	var dry bool
	cmd := &cobra.Command{
		Use:   "apply",
		Short: "Create the topics and channels that a file declares",
		Long: `apply compares the topics and channels of a file with those of the registry, shows the differences,
and creates what is missing. 'lookupctl export' prints such a file. It has the channels of each topic:

    [topics]
    orders = ["audit", "billing"]
    "orders.eu" = []

If nsqds have the topic already, a missing channel is created at them too, over their HTTP API, as
nsqadmin does. Otherwise their messages would miss it. --skip-nsqds leaves that out.

What is not in the file is only listed. With --prune it is deleted, unless an nsqd has it, because
that nsqd would register it again. Then apply names the nsqds and exits with 1. nsqadmin deletes a
topic or a channel at the nsqds too, together with its messages.

With --dry-run nothing is changed. The exit code is then 3 if the same command without --dry-run would
have something to do, and 0 if not.

Ephemeral topics and channels are left alone. apply works with nsqlookupd too. Run it once for each
nsqlookupd, because they do not tell each other. If the replicas have an auth file, apply needs the
permission debug, with which it sees what nsqds have. --skip-nsqds without --prune does not.`,
		Example: `  lookupctl apply -f topics.toml --dry-run   # shows what would be created
  lookupctl apply -f topics.toml --prune
  lookupctl --addr nsqlookupd1:4161 apply -f topics.toml`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			if file == "" {
				return usagef("apply needs -f FILE")
			}
			declared, err := p.declared(file)
			if err != nil {
				return fmt.Errorf("%w; nothing was changed", err)
			}
			return p.apply(ctx, declared, o, dry)
		}),
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "TOML `file` with the topics; - for standard input")
	cmd.Flags().BoolVar(&o.Prune, "prune", false, "delete what is not in the file and at no nsqd")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show the differences; exit with 3 if there is something to do")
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
		return fmt.Errorf("%w: messages there miss the channel%s, and run this again", missed,
			adviceOnNsqd(missed))
	case dry && n[topology.Create]+n[topology.Delete]+held > 0:
		return differsError{
			fmt.Sprintf("the registry differs: %d to create, %d to delete, %d at nsqds; nothing was changed",
				n[topology.Create], n[topology.Delete], held)}
	case held > 0:
		return fmt.Errorf(
			"%d not deleted, because nsqds have it and would register it again: delete it with nsqadmin, which also deletes it, with its messages, at the nsqds", held)
	}
	return nil
}

// plan returns the changes that make the registry match the declared topics.
func (p *program) plan(ctx context.Context, declared topology.Topics, o topology.Options) ([]topology.Change, error) {
	present, err := p.present(ctx)
	if err != nil {
		return nil, fmt.Errorf("read what there is: %w", err)
	}
	holders := func(string, string) []string { return nil }
	if o.Prune || !o.SkipNsqds {
		if holders, err = p.client.holders(ctx); err != nil {
			return nil, fmt.Errorf("find out what nsqds have: %w", err)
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
		return "; see its log"
	}
	return cmp.Or(adviceOnTLS(err), "; make its HTTP port reachable from here")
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
		Short: "Tell running nsqds the addresses of all replicas",
		Long: `enroll makes an nsqd register at all replicas, so one address is enough to start it with. It changes the
list of lookupds of each NODE, or with --all of each registered nsqd, over the nsqd's HTTP API. The old
addresses are removed when the nsqd is connected to every replica, so lookups never miss it.

An nsqd forgets the list when it restarts. enroll prints the flags that make it last.

NODE names the nsqd as 'lookupctl nodes' shows it. Name an nsqd that is not registered yet by its HTTP
address, host:port.`,
		Example: `  lookupctl enroll nsqd1:4151
  lookupctl enroll --all
  lookupctl enroll --keep nsqd1:4151   # it stays registered at its nsqlookupds too`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			if all == (len(args) > 0) {
				return usagef("enroll needs either NODE or --all")
			}
			return p.enroll(ctx, args, keep)
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "all nsqds that are registered")
	cmd.Flags().BoolVar(&keep, "keep", false, "add the addresses, and remove none")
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
		p.note("the address of %s is not known: run this again when it is back", name)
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
	err = forEach(ctx, p, "changing nsqds", nodes, func(ctx context.Context, node string) error {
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
	where := "in place of the present ones"
	if keep {
		where = "beside the present ones"
	}
	pg.line("An nsqd forgets this when it restarts. To make it last, give it these flags %s:", where)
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
			return nil, errors.New("no nsqd is registered; name one by its HTTP address, such as nsqd1:4151")
		}
	}
	for _, name := range names {
		found := matchNodes(nodes, name)
		_, _, invalid := net.SplitHostPort(name)
		switch {
		case len(found) == 1:
			addresses = append(addresses, known[found[0]])
		case len(found) > 1:
			return nil, fmt.Errorf("%s means several nsqds; give one of them: %s", name, abbreviate(found, 10))
		case invalid != nil:
			return nil, fmt.Errorf("no nsqd %s is registered; give its HTTP address, such as nsqd1:4151", name)
		default:
			addresses = append(addresses, name)
		}
	}
	return addresses, nil
}
