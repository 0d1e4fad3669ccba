package ctl

import "github.com/spf13/cobra"

func (p *program) channelCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "channel",
		Short: "Create or delete a channel",
		Long: `channel creates or deletes a channel. Each command returns once a quorum has
committed the change. To list channels, run 'lookupctl channels TOPIC'.`,
		Example: `  lookupctl channel create greetings archive
  lookupctl channel delete greetings archive`,
	}
	cmd.AddCommand(p.changeCommand("/channel/create", &cobra.Command{
		Use:   "create TOPIC CHANNEL",
		Short: "Create a channel, and its topic if needed",
		Long: `create creates a channel, and also its topic if necessary. It succeeds if the
channel already exists.`,
		Example: "  lookupctl channel create greetings archive",
	}), p.changeCommand("/channel/delete", &cobra.Command{
		Use:   "delete TOPIC CHANNEL",
		Short: "Delete a channel",
		Long: `delete removes a channel and its nsqd registrations from the registry. It does
not delete the channel from the nsqds, which register it again when they
reconnect. Use nsqadmin to delete it from both.

If an nsqd still has the channel, delete prints a warning and exits with 0.`,
		Example: "  lookupctl channel delete greetings archive",
	}))
	return cmd
}
