package ctl

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
)

// Every command that asks for certain channels ends with putChannels.

// nsqdChannelsHelp describes putChannels in the help of those commands.
const nsqdChannelsHelp = `

Each nsqd that has the topic and lacks a channel gets it through its HTTP API.
If messages are waiting in a topic that has no channel there, all its registered
channels are created, so that none of them misses the messages. A topic that has
no channel and gets several is paused meanwhile. If it may still be paused
afterwards, the command prints how to finish, and exits with 1. An offline nsqd,
drained or not, causes a warning: run the command again when it is back. Do not
rely on that warning for an nsqd that was retired or has long been gone, or with
nsqlookupd or a token that cannot read all topics. --skip-nsqds changes only the
registry.`

// These sentences state the exit code of a command that cannot reach an nsqd.
const (
	warnsOfNsqdsHelp = "\n\nIf an nsqd fails, the command prints a warning and exits with 0."
	failsOnNsqdsHelp = "\n\nIf an nsqd that lacks a channel fails, the command exits with 1."
)

// lostMessages tells the operator what no undelete or restore can do.
const lostMessages = "messages that were queued when an nsqd deleted the topic or channel cannot be brought back"

func (p *program) addSkipNsqds(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.flags.skipNsqds, "skip-nsqds", false, "create channels only in the registry")
}

// failurePolicy says whether a command exits with 1 if an nsqd that is known to lack a channel does not
// get it. A topic that is left paused always makes it do so.
type failurePolicy bool

const (
	onlyWarn      failurePolicy = false
	failIfLacking failurePolicy = true
)

// putChannels creates the wanted channels on each nsqd that has their topic and lacks them. It calls
// no other nsqd. The channels must be registered.
func (p *program) putChannels(ctx context.Context, want nsqds.Want, policy failurePolicy) ([]nsqds.Outcome, error) {
	if p.flags.skipNsqds || len(want.Channels) == 0 {
		return nil, nil
	}
	// Read this before the plan, or an nsqd that returns in between would be in neither.
	drained := p.client.DrainedAndGone(ctx)
	var plan nsqds.Plan
	err := p.retryUntilLeader(ctx, func() (err error) {
		plan, err = p.fleet.Plan(ctx, want)
		return err
	})
	if err != nil {
		p.warnUnfinished(want.Channels, err, "")
		err = fmt.Errorf("the registry is changed, but the nsqds could not be listed: %w", err)
		if policy == failIfLacking && len(want.Seen) > 0 {
			return nil, err
		}
		p.out.Warn(err.Error())
		return nil, ctx.Err()
	}
	p.warnOffline(ctx, plan, drained, want.Channels)
	outcomes := p.fleet.CarryOut(ctx, plan, p.reportOutcome)
	if ctx.Err() != nil {
		p.warnUnfinished(want.Channels, ctx.Err(), "")
	}
	return outcomes, cmp.Or(ctx.Err(), errorOf(outcomes, policy))
}

// errorOf returns the error that decides the exit code after these outcomes.
func errorOf(outcomes []nsqds.Outcome, policy failurePolicy) (err error) {
	for _, o := range outcomes {
		if o.Result == nsqds.LeftPaused {
			return fmt.Errorf("%s may be paused, and then delivers nothing until you run the commands above; "+
				"afterwards, run this command again", o.Step)
		}
		isUnfinished := o.Result == nsqds.Failed || o.Result == nsqds.Skipped
		if isUnfinished && policy == failIfLacking && !o.IsGuess {
			err = fmt.Errorf("the registry is changed, but nsqd %s did not get its channels", o.Nsqd.DisplayName())
		}
	}
	return err
}
