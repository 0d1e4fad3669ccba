package ctl

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/textfile"
)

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
    "orders.eu" = []` + nsqdChannelsHelp + failsOnNsqdsHelp + `

Topics and channels that are not in the file are listed but kept. --prune
deletes them, unless they exist on an nsqd, which would register them again. In
that case apply names the nsqds and exits with 1. Use nsqadmin to delete a topic
or channel, and its messages, from the nsqds.

--dry-run changes nothing. It exits with 3 if the same command without --dry-run
would have work to do, and with 0 otherwise.

apply ignores ephemeral topics and channels. It also works with nsqlookupd; run
it against each one, because they do not replicate. Replicas before 1.0.0
require the debug permission, unless you pass --skip-nsqds without --prune.
--prune also requires it while a connected nsqd has stopped sending PINGs.`,
		Example: `  lookupctl apply -f topics.toml --dry-run   # preview the changes
  lookupctl apply -f topics.toml --prune
  lookupctl --addr nsqlookupd1:4161 apply -f topics.toml`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			if file == "" {
				return usagef("apply requires -f FILE")
			}
			declared, err := p.readTopology(file)
			if err != nil {
				return fmt.Errorf("%w; nothing was changed", err)
			}
			o.SkipNsqds = p.flags.skipNsqds
			return p.apply(ctx, declared, o, dry)
		}),
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "TOML `file` that declares the topics, or - for standard input")
	cmd.Flags().BoolVar(&o.Prune, "prune", false,
		"delete topics and channels that are neither in the file nor on an nsqd")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show the differences, and exit with 3 if changes are needed")
	p.addSkipNsqds(cmd)
	_ = cmd.MarkFlagFilename("file", "toml")
	return cmd
}

func (p *program) readTopology(file string) (topology.Topics, error) {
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
	pg := &output.Page{}
	for _, c := range changes {
		n[c.Action]++
		c.Nsqds = p.names.OfAll(c.Nsqds)
		pg.Line("%s", c)
	}
	// Print the plan before carrying it out, so that it is visible if a step hangs or fails.
	if !p.out.JSON {
		if err := p.out.Print(pg.Bytes()); err != nil {
			return err
		}
	}
	// missed is set if a channel could not be created on an nsqd.
	var missed error
	if !dry {
		if err := p.applyChanges(ctx, changes); err != nil {
			return err
		}
		_, missed = p.putChannels(ctx, requestFor(changes))
	}
	if err := p.out.Show(Applied{dry, changes}, func(pg *output.Page) {
		if !dry {
			pg.Line("%d created, %d deleted", n[topology.Create], n[topology.Delete])
		}
	}); err != nil {
		return err
	}
	switch held := n[topology.Held]; {
	case missed != nil:
		return missed
	case dry && n[topology.Create]+n[topology.Delete]+held > 0:
		return driftError{
			fmt.Sprintf("the registry differs: %d to create, %d to delete, %d still on nsqds; nothing was changed",
				n[topology.Create], n[topology.Delete], held)}
	case held > 0:
		return fmt.Errorf(
			"%d not deleted, because nsqds would register them again; use nsqadmin to delete them and their messages",
			held)
	}
	return nil
}

// plan returns the changes that make the registry match the declared topics.
func (p *program) plan(ctx context.Context, declared topology.Topics, o topology.Options) ([]topology.Change, error) {
	present, err := p.currentTopology(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the registry: %w", err)
	}
	holders := topology.Holders(func(string, string) []string { return nil })
	if o.Prune {
		// Only /debug lists all that a silent nsqd has, which must not be deleted either.
		if holders, err = nsqds.HoldersFromDebug(ctx, p.client); client.IsUnavailableRoute(err) &&
			nsqds.ListsAllNsqds(ctx, p.client) {
			holders, err = nsqds.ReadHolders(ctx, p.client, present)
		}
	} else if !o.SkipNsqds {
		holders, err = nsqds.ReadHolders(ctx, p.client, present)
	}
	if err != nil {
		return nil, fmt.Errorf("list the nsqds' topics and channels: %w", err)
	}
	return topology.Plan(declared, present, holders, o), nil
}

// applyChanges performs the given creations and deletions. If the server does not support
// /topics/apply, as with nsqlookupd, applyChanges sends one request per change.
func (p *program) applyChanges(ctx context.Context, changes []topology.Change) error {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c topology.Change) bool {
		return c.Action != topology.Create && c.Action != topology.Delete
	})
	_, err := p.applyInBatches(ctx, changes)
	if isApplyUnsupported(err) {
		err = p.applyOneByOne(ctx, changes)
	}
	if err != nil {
		return fmt.Errorf("%w; run the command again to resume", err)
	}
	return nil
}

// requestFor returns the channels that a plan wants on the nsqds.
func requestFor(changes []topology.Change) nsqds.ChannelRequest {
	r := nsqds.ChannelRequest{KnowsAll: true}
	for _, c := range changes {
		if c.Action == topology.Create {
			name := api.RegistryName{Topic: c.Topic, Channel: c.Channel}
			r.Channels = append(r.Channels, name)
			r.Known = append(r.Known, api.MissingChannel{RegistryName: name, Nodes: c.Nsqds})
		}
	}
	return r
}

// applyOneByOne sends one request per change.
func (p *program) applyOneByOne(ctx context.Context, changes []topology.Change) error {
	for _, step := range []struct {
		action, doing, path string
		channels            bool
	}{
		{topology.Create, "creating topics", "/topic/create", false},
		{topology.Create, "creating channels", "/channel/create", true},
		{topology.Delete, "deleting channels", "/channel/delete", true},
		{topology.Delete, "deleting topics", "/topic/delete", false},
	} {
		chosen := slices.DeleteFunc(slices.Clone(changes), func(c topology.Change) bool {
			return c.Action != step.action || (c.Channel != "") != step.channels
		})
		err := client.ForEach(ctx, p.out, step.doing, chosen, func(ctx context.Context, c topology.Change) error {
			err := p.post(ctx, step.path, entry{topic: c.Topic, channel: c.Channel})
			if step.action == topology.Delete && client.StatusOf(err) == http.StatusNotFound {
				// Someone else has already deleted the topic or channel.
				return nil
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", step.doing, err)
		}
	}
	return nil
}
