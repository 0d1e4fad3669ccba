package ctl

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// undeleteCommand sets up cmd to undo the deletion of the topic or channel in its arguments, and
// returns cmd.
func (p *program) undeleteCommand(path string, cmd *cobra.Command) *cobra.Command {
	var index uint64
	cmd.RunE = p.online(func(ctx context.Context, args []string) error {
		name := api.RegistryName{Topic: args[0]}
		if len(args) > 1 {
			name.Channel = args[1]
		}
		query := client.Params("topic", name.Topic, "channel", name.Channel)
		if index > 0 {
			query.Set("index", strconv.FormatUint(index, 10))
		}
		if p.flags.skipNsqds { // Otherwise the replica knows what to declare.
			p.client.AsCopy()
		}
		var done api.Undeleted
		c := p.client.WithLongTimeout(p.flags.longTimeout)
		if err := c.Do(ctx, http.MethodPost, path, query, &done); err != nil {
			return err
		}
		if err := p.out.Show(done, func(pg *output.Page) { showUndeleted(pg, name, done) }); err != nil {
			return err
		}
		if done.Partial {
			p.out.Warn("the history does not have all the names that this deletion removed, so only what nsqds still " +
				"have is back; for the rest, use a backup with 'lookupctl snapshot restore --topic'")
		}
		wanted := nsqds.SetOf(nsqds.ChannelsOf(slices.Concat(done.Channels, done.Declared, []api.RegistryName{name})))
		p.declares = len(wanted) == len(done.Declared)
		want := nsqds.Want{Channels: nsqds.ChannelsOf(slices.Collect(maps.Keys(wanted))), Seen: done.Missing}
		_, err := p.putChannels(ctx, want, true)
		return err
	})
	cmd.ValidArgsFunction = cobra.NoFileCompletions // The name is not in the registry.
	cmd.Flags().Uint64Var(&index, "index", 0,
		"undo the last deletion up to this log `index`, which 'lookupctl history' shows")
	p.addSkipNsqds(cmd)
	return cmd
}

func showUndeleted(pg *output.Page, name api.RegistryName, done api.Undeleted) {
	for _, created := range done.Created {
		pg.Line("+ %s", created)
	}
	pg.Line("undeleted %s, which was deleted at %s", name, done.DeletedAt.Local().Format(time.DateTime))
	if len(done.Nsqds) > 0 {
		pg.Line("listed on %s", output.Abbreviate(done.Nsqds, maxNsqdsListed))
	} else if len(done.Missing) == 0 {
		pg.Line("no connected nsqd has it")
	}
	for _, m := range done.Missing {
		pg.Line("%s is missing on %s", m.RegistryName, output.Abbreviate(m.Nodes, maxNsqdsListed))
	}
	// These are the signs that the deletion reached the nsqds.
	if len(done.Missing) > 0 || (len(done.Nsqds) == 0 && len(done.Channels) > 0) {
		pg.Paragraph(lostMessages)
	}
}
