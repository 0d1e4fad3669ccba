package ctl

import "github.com/spf13/cobra"

func (p *program) topicCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "Create, delete, undelete or tombstone a topic",
		Long: `topic creates, deletes, undeletes or tombstones a topic. Each command returns
once a quorum has committed the change. To list topics, run 'lookupctl topics'.`,
		Example: `  lookupctl topic create greetings
  lookupctl topic tombstone greetings nsqd1:4150`,
	}
	cmd.AddCommand(p.changeCommand("/topic/create", &cobra.Command{
		Use:               "create TOPIC",
		Short:             "Create a topic",
		Long:              "create creates a topic. It succeeds if the topic already exists.",
		Example:           "  lookupctl topic create greetings",
		ValidArgsFunction: cobra.NoFileCompletions, // The topic does not exist yet.
	}), p.deleteCommand(&cobra.Command{
		Use:   "delete TOPIC",
		Short: "Delete a topic and its channels, also on the nsqds with --from-nsqds",
		Long: `delete removes a topic and its channels from the registry. It refuses, and
changes nothing, if a live nsqd has the topic, or if it cannot tell. Choose one
of the next two flags then. If the topic does not exist, it prints a warning and
exits with 0. 'lookupctl topic undelete' brings a topic back.`,
		Example: `  lookupctl topic delete greetings
  lookupctl topic delete orders --from-nsqds --dry-run
  lookupctl topic delete orders --from-nsqds   # stop its publishers first`,
	}), p.undeleteCommand("/topic/undelete", &cobra.Command{
		Use:   "undelete TOPIC",
		Short: "Bring back a deleted topic with its channels and nsqds",
		Long: `undelete undoes the last deletion of a topic. It creates the topic and the
channels that it had, and lists the connected nsqds that still have it. The
channels that were declared are declared again. It needs no backup and deletes
nothing. The history keeps the last 1024 deletions. Repeating it later also
brings back any of those channels that have been deleted since.

If the topic was deleted on the nsqds too, by --from-nsqds or nsqadmin, its
messages are gone. The nsqds get back the channels that were in use.` + nsqdChannelsHelp + `

The TOPIC * undoes a deletion of all topics.`,
		Example: `  lookupctl topic undelete greetings
  lookupctl topic undelete greetings --index 1234   # an earlier deletion, from 'lookupctl history'`,
	}), p.changeCommand("/topic/tombstone", &cobra.Command{
		Use:   "tombstone TOPIC NODE",
		Short: "Temporarily hide an nsqd from a topic's consumers",
		Long: `tombstone hides an nsqd from lookups of a topic for -tombstone-lifetime (45
seconds by default). Run it before you delete the topic on that nsqd, so that
consumers do not reconnect and recreate the topic. If the nsqd does not have the
topic, tombstone only prints a warning.

NODE is a name from 'lookupctl nodes'. You can also use the nsqd's host, its
host with the TCP or HTTP port, or its URL.`,
		Example: "  lookupctl topic tombstone greetings nsqd1:4150",
	}), p.resumeCommand())
	return cmd
}
