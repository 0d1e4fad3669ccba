package ctl

import (
	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func (p *program) channelCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "channel",
		Short: "Create, delete or undelete a channel",
		Long: `channel creates, deletes or undeletes a channel. Each command returns once a
quorum has committed the change. 'lookupctl channels TOPIC' lists channels.`,
		Example: `  lookupctl channel create greetings archive
  lookupctl channel delete greetings archive`,
	}
	cmd.AddCommand(p.channelCreate(), p.changeCommand("/channel/delete", &cobra.Command{
		Use:   "delete TOPIC CHANNEL",
		Short: "Delete a channel",
		Long: `delete removes a channel and its nsqd registrations from the registry. It does
not delete the channel from the nsqds, which register it again when they
reconnect. Use nsqadmin to delete it from both.

If an nsqd still has the channel, delete prints a warning and exits with 0.
'lookupctl channel undelete' undoes a deletion.`,
		Example: "  lookupctl channel delete greetings archive",
	}), p.undeleteCommand("/channel/undelete", &cobra.Command{
		Use:   "undelete TOPIC CHANNEL",
		Short: "Bring back a deleted channel with its nsqds",
		Long: `undelete undoes the last deletion of a channel. It creates the channel, and also
its topic if necessary, and registers the connected nsqds that still have it.

If the channel was deleted on the nsqds too, as nsqadmin does, its messages are
gone.` + nsqdChannelsHelp,
		Example: "  lookupctl channel undelete greetings archive",
	}))
	return cmd
}

func (p *program) channelCreate() *cobra.Command {
	cmd := p.changeCommand("/channel/create", &cobra.Command{
		Use:   "create TOPIC CHANNEL",
		Short: "Create a channel, and its topic if needed",
		Long: `create creates a channel, and also its topic if necessary. It succeeds if the
channel already exists, and only warns if an nsqd is unreachable.` + nsqdChannelsHelp,
		Example: "  lookupctl channel create greetings archive",
	})
	cmd.PostRunE = func(cmd *cobra.Command, args []string) error {
		return p.putChannels(cmd.Context(), []api.RegistryName{{Topic: args[0], Channel: args[1]}}, nil)
	}
	p.addSkipNsqds(cmd)
	return cmd
}
