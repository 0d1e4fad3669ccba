package ctl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// deleteHelp ends the help of `topic delete` and `channel delete`.
const deleteHelp = `

--from-nsqds changes the registry first, and then deletes on the nsqds, through
their HTTP API. The messages there cannot be brought back. Unless you add
--force, it changes nothing while consumers are connected, or if an nsqd of the
topic cannot be asked, or also registers with other lookupds. It exits with 1 if
an nsqd still has the name, or is offline and may have it. Run it again then.

--skip-nsqds changes only the registry. An nsqd keeps the name and its messages,
and registers it again when it reconnects.`

// deletion is the command line of `topic delete` or `channel delete`.
type deletion struct {
	topic string
	// channels is empty if the topic is to be deleted.
	channels                            []string
	fromNsqds, skipNsqds, force, dryRun bool
}

// names returns the channels, or else the topic.
func (d deletion) names() (names []api.RegistryName) {
	if len(d.channels) == 0 {
		return []api.RegistryName{{Topic: d.topic}}
	}
	for _, channel := range d.channels {
		names = append(names, api.RegistryName{Topic: d.topic, Channel: channel})
	}
	return names
}

// deleteCommand sets up cmd to delete its arguments, and returns cmd.
func (p *program) deleteCommand(cmd *cobra.Command) *cobra.Command {
	var d deletion
	cmd.Long += deleteHelp
	cmd.RunE = p.online(func(ctx context.Context, args []string) error {
		d.topic, d.channels = args[0], slices.Compact(slices.Sorted(slices.Values(args[1:])))
		invalid := slices.IndexFunc(args, func(name string) bool { return !topology.IsValidName(name) })
		p.client.StayAfterRejection()
		switch {
		case d.topic == "*" && len(d.channels) == 0:
			return usagef("topic delete does not accept *, which would delete every topic")
		case d.fromNsqds && d.skipNsqds:
			return usagef("use either --from-nsqds or --skip-nsqds")
		case d.force && !d.fromNsqds:
			return usagef("--force requires --from-nsqds")
		case invalid >= 0: // An empty channel would stand for the whole topic.
			return fmt.Errorf("%q is not a valid name; nothing was changed", args[invalid])
		case d.fromNsqds:
			return p.deleteFromNsqds(ctx, d)
		}
		return p.deleteFromRegistry(ctx, d)
	})
	cmd.Flags().BoolVar(&d.fromNsqds, "from-nsqds", false, "also delete on the nsqds, with the messages")
	cmd.Flags().BoolVar(&d.skipNsqds, "skip-nsqds", false, "delete only in the registry, even what an nsqd has")
	cmd.Flags().BoolVar(&d.force, "force", false, "with --from-nsqds, disconnect consumers and skip the other checks")
	cmd.Flags().BoolVar(&d.dryRun, "dry-run", false, "only show what would be deleted")
	return cmd
}

// deleteFromRegistry deletes names without calling an nsqd.
func (p *program) deleteFromRegistry(ctx context.Context, d deletion) error {
	err := p.requireNames(ctx, d)
	if errors.As(err, new(absentError)) && len(d.channels) == 0 {
		if !d.skipNsqds && p.isReported(ctx, diag.TopicDeleted, d.topic) {
			return fmt.Errorf("topic %s is deleted in the registry, but still exists on nsqds; "+
				"pass --from-nsqds to delete it there too, with its messages", d.topic)
		}
		p.out.Warn(err.Error())
		return p.out.Show(d.changed(d.names()[0]), func(*output.Page) {})
	} else if err != nil {
		if !d.skipNsqds && p.isReported(ctx, diag.ChannelDeleted, d.topic) {
			return fmt.Errorf("%w; nsqds still have a deleted channel of this topic, so to delete that one with its "+
				"messages, pass --from-nsqds", err)
		}
		return err
	}
	holders, unknown := p.holdersOf(ctx, d)
	if !d.skipNsqds {
		if err := p.refuseInUse(d, holders, unknown); err != nil {
			return err
		}
	}
	for _, name := range d.names() {
		if !d.dryRun {
			if err := p.postDeletion(ctx, name); err != nil {
				return err
			}
			p.warnStillOnNsqds(name, holders, unknown)
		}
		if err := p.out.Show(d.changed(name), func(pg *output.Page) { pg.Line("%s %s", d.verb(), name) }); err != nil {
			return err
		}
	}
	return nil
}

// isReported reports whether the replicas have a finding of some kind about a topic.
func (p *program) isReported(ctx context.Context, kind, topic string) bool {
	s, err := p.client.Status(ctx) // nsqlookupd has none.
	return err == nil && slices.ContainsFunc(s.Findings, func(f api.Finding) bool {
		return f.Kind == kind && slices.Contains(f.Topics, topic)
	})
}

func (d deletion) verb() string {
	if d.dryRun {
		return "would delete"
	}
	return "deleted"
}

func (d deletion) changed(name api.RegistryName) Changed {
	return Changed{Done: d.verb(), Topic: name.Topic, Channel: name.Channel}
}

func (p *program) postDeletion(ctx context.Context, name api.RegistryName) error {
	path := "/topic/delete"
	if name.Channel != "" {
		path = "/channel/delete"
	}
	return p.client.Do(ctx, http.MethodPost, path, client.Params("topic", name.Topic, "channel", name.Channel), nil)
}

// requireNames returns an error if the registry is seen to lack one of the names.
func (p *program) requireNames(ctx context.Context, d deletion) (err error) {
	if len(d.channels) == 0 {
		err = p.requireTopic(ctx, d.topic)
	} else {
		err = p.requireChannels(ctx, d.topic, d.channels)
	}
	if err != nil && p.hiddenBy(ctx, d.topic) != nil {
		return nil
	}
	return err
}

// holdersOf returns the registered nsqds that have the names.
func (p *program) holdersOf(ctx context.Context, d deletion) (nsqds.Holders, error) {
	holders, err := p.fleet.HoldersToPrune(ctx, topology.Topics{d.topic: d.channels})
	if err != nil {
		return nil, err
	}
	return holders, p.hiddenBy(ctx, d.topic)
}

// refuseInUse returns an error unless no nsqd is known to have any of the names.
func (p *program) refuseInUse(d deletion, holders nsqds.Holders, unknown error) error {
	if unknown != nil {
		err := fmt.Errorf("cannot tell whether an nsqd has it, so nothing was changed: %w", unknown)
		if client.IsPermanent(unknown) {
			err = fmt.Errorf("%w; to change only the registry, pass --skip-nsqds", err)
		}
		return err
	}
	var held []string
	for _, name := range d.names() {
		if having := holders.Of(name.Topic, name.Channel); having != nil {
			held = append(held, fmt.Sprintf("%s exists on %s", name, listNsqds(having)))
		}
	}
	if held == nil {
		return nil
	}
	return fmt.Errorf("%s, so nothing was changed; pass --from-nsqds to delete it there too, with its messages, "+
		"or --skip-nsqds to change only the registry", strings.Join(held[:min(len(held), maxSuggestions)], "; "))
}

func listNsqds(all []nsqds.Nsqd) string { return output.Abbreviate(nsqds.Names(all), maxNsqdsListed) }

// warnStillOnNsqds says what follows from a deletion in the registry alone, if an nsqd has the name or may have.
func (p *program) warnStillOnNsqds(name api.RegistryName, holders nsqds.Holders, unknown error) {
	where := "may still exist on nsqds"
	if having := holders.Of(name.Topic, name.Channel); having != nil {
		where = "still exists on " + listNsqds(having)
	} else if unknown == nil {
		return
	}
	effect := "consumers no longer find its messages, and other nsqds create it without its channels, " +
		"which then miss messages"
	if name.Channel != "" {
		effect = "other nsqds no longer create it with the topic"
	}
	p.out.Warn(fmt.Sprintf("%s %s, but %s", name, where, effect))
	p.out.Note("  to undo: %s", p.pastable(findings.Undelete(name.Topic, name.Channel)))
	p.out.Note("  to delete it and its messages: %s",
		p.pastable(findings.DeleteFromNsqds(name.Topic, strings.Fields(name.Channel)...)))
}
