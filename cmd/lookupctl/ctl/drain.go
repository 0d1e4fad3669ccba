package ctl

import (
	"context"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func (p *program) drainCommand() *cobra.Command {
	var reason string
	var wait, undo, offline bool
	cmd := &cobra.Command{
		Use:   "drain [NODE]",
		Short: "Drain an nsqd before stopping it",
		Long: `drain takes an nsqd out of service without losing or delaying messages.
Publishers that use /publishers stop sending to it, while consumers still find
it and finish its messages. A drain covers all current and future topics and
survives restarts. It lasts until you run --undo, until the nsqd has been
disconnected for 24 hours, or until an nsqd with another hostname takes its
address.

With --wait, drain polls the nsqd, shows how many messages remain and whether
new ones still arrive, and returns when the nsqd is safe to stop. Publishers
that use a fixed address are not affected by a drain, so reconfigure them first.

Draining an nsqd that has already stopped retires it: the cluster stops
reporting it as offline. An nsqd that later starts at the same address is not
drained. --offline retires all the nsqds that 'lookupctl nodes --offline' lists.

NODE is a name from 'lookupctl nodes'. You can also use the nsqd's host, its
host with the TCP or HTTP port, or its URL.`,
		Example: `  lookupctl drain nsqd1:4150 --reason reboot --wait   # returns when it is safe to stop
  lookupctl drain nsqd1:4150 --undo                   # put it back into service
  lookupctl drain --offline                           # after a scale-in`,
	}
	cmd.Flags().StringVar(&reason, "reason", "",
		"`text` to show next to the nsqd in 'lookupctl nodes' and in the console")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the nsqd has no messages left")
	cmd.Flags().BoolVar(&undo, "undo", false, "end the drain, so that the nsqd receives new messages again")
	cmd.Flags().BoolVar(&offline, "offline", false, "retire every offline nsqd, instead of draining NODE")
	cmd.RunE = p.online(func(ctx context.Context, args []string) error {
		switch {
		case offline && (len(args) > 0 || wait || undo || reason != ""):
			return usagef("--offline cannot be combined with NODE, --wait, --undo or --reason")
		case offline:
			return p.retireOffline(ctx)
		case len(args) == 0:
			return usagef("drain requires NODE")
		case undo && (wait || reason != ""):
			return usagef("--undo cannot be combined with --wait or --reason")
		}
		return p.drain(ctx, args[0], reason, wait, undo)
	})
	return cmd
}

func (p *program) drain(ctx context.Context, name, reason string, wait, undo bool) error {
	node, err := p.resolveDrained(ctx, name)
	if errors.As(err, new(absentError)) && !undo {
		return p.retire(ctx, name, wait, err)
	}
	if err != nil {
		return err
	}
	query := client.Params("node", node, "reason", reason)
	if undo {
		query.Set("undo", "true")
	}
	var outcome struct{ Message string }
	if err := p.client.Do(ctx, http.MethodPost, client.DrainPath, query, &outcome); err != nil {
		return err
	}
	if outcome.Message == api.Retired && !wait { // The nsqd has stopped since it was listed.
		return p.showRetired(node)
	}
	// The drain is committed. If the user interrupts the wait below, do not warn that a write may
	// be pending.
	p.client.Posted.Store(false)
	if wait {
		if err := p.fleet.AwaitEmpty(ctx, node); err != nil {
			return err
		}
	}
	return p.showDrain(node, wait, undo)
}

func (p *program) showDrain(node string, wait, undo bool) error {
	name := p.names.NameOf(node)
	return p.out.Show(Draining{Node: node, Drained: !undo, Empty: wait}, func(pg *output.Page) {
		switch {
		case undo:
			pg.Line("%s is no longer drained", name)
		case wait:
			pg.Line("%s has no messages left and is safe to stop", name)
		default:
			pg.Line("drained %s; 'lookupctl drain %s --wait' returns when it is safe to stop", name, name)
		}
	})
}

// resolveDrained translates the name that the user gave for an nsqd to its node in the registry.
// Drained nsqds match even if they have disconnected.
func (p *program) resolveDrained(ctx context.Context, name string) (string, error) {
	nodes, err := p.client.Nodes(ctx, client.Linearizable)
	if err != nil {
		return name, nil // The drain request will report the problem.
	}
	for _, d := range p.client.Drained(ctx) {
		nodes = append(nodes, Node{Producer: client.DrainedProducer(d)})
	}
	node, err := p.fleet.OnlyNode(nodes, name)
	switch {
	case node != "" || err != nil:
		return node, err
	case len(nodes) == 0:
		return "", absentf("no nsqds are registered")
	}
	return "", absentf("unknown nsqd %s; nsqds: %s", name, p.fleet.ListNodes(nsqds.NodeNames(nodes)))
}
