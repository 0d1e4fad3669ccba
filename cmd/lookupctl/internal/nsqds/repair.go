package nsqds

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// nsqdAttempts is how often a repair sends a request to an nsqd. All its requests are idempotent.
const nsqdAttempts = 3

// errLeftPaused reports that a repair has printed how to finish a topic that may be paused. The
// nsqd's remaining topics were skipped.
var errLeftPaused = errors.New("may be paused, and then delivers nothing until you run the commands above; " +
	"afterwards, run this command again")

// repair creates channels in one topic on one nsqd. An nsqd hands a topic's backlog to the channels
// that exist as soon as there is one, so a topic that has none and gets several is paused meanwhile.
// No other topic is ever paused.
type repair struct {
	*Fleet
	topicGap
	// channels are the channels to create, and created counts those that are done.
	channels []string
	created  int
}

// run creates the wanted channels that are missing, and prints the outcome. With sharesBacklog, it
// creates all missing channels if they would otherwise lose waiting messages.
func (r *repair) run(ctx context.Context, wanted []string, sharesBacklog bool) error {
	isUnwanted := func(channel string) bool { return !slices.Contains(wanted, channel) }
	if r.channels = slices.DeleteFunc(slices.Clone(r.Missing), isUnwanted); len(r.channels) == 0 {
		return nil
	}
	effect, err := r.carryOut(ctx, sharesBacklog)
	switch {
	case nsqdapi.IsTopicGone(err):
		return nil // The nsqd fetches the channels if it creates the topic again.
	case err == nil && r.created > 0:
		r.Out.Note("%s: created %s; %s", r.where(), output.Abbreviate(r.channels, maxNames), effect)
	case err != nil && !errors.Is(err, errLeftPaused) && ctx.Err() == nil:
		r.Out.Warn(fmt.Sprintf("topic %s lacks %s: %v; a missing channel will not receive that nsqd's messages%s, "+
			"then run the command again",
			r.Topic, output.Abbreviate(r.channels[r.created:], maxNames), err, adviceOnNsqd(err)))
	}
	return err
}

// carryOut takes the least action that gives every channel its messages, and describes the effect.
func (r *repair) carryOut(ctx context.Context, sharesBacklog bool) (effect string, err error) {
	several := len(r.channels) > 1 || (sharesBacklog && len(r.Missing) > 1)
	if !r.guessed && (r.HasChannel || !several) {
		if r.HasChannel {
			return r.receives("messages from now on"), r.create(ctx)
		}
		return r.receives("any waiting messages and all new ones"), r.create(ctx)
	}
	// The registry can lag behind the nsqd, and knows nothing of messages or pauses.
	state, exists, err := r.state(ctx)
	if err != nil || !exists {
		return "", err
	}
	r.channels = slices.DeleteFunc(r.channels, state.HasChannel)
	isBare, what := len(state.Channels) == 0, "messages from now on"
	if state.Depth > 0 && (isBare || state.Paused) {
		what = findings.Count(state.Depth, "waiting message") + " and all new ones"
	}
	if isBare && state.Depth > 0 && sharesBacklog && len(r.Missing) > len(r.channels) {
		r.channels = r.Missing
		what += "; the topic had no channel, so all its registered channels were created"
	}
	switch {
	case state.Paused:
		r.Out.Note("%s was already paused, and stays paused; to unpause it: %s", r.where(),
			r.curl("/topic/unpause", ""))
	case isBare && len(r.channels) > 1:
		return r.receives(what), r.createWhilePaused(ctx)
	}
	return r.receives(what), r.create(ctx)
}

// createWhilePaused pauses the topic, creates the channels and unpauses it. It ignores the
// cancellation of ctx, because stopping halfway would leave the topic paused.
func (r *repair) createWhilePaused(ctx context.Context) error {
	unpause := r.curl("/topic/unpause", "")
	defer context.AfterFunc(ctx, func() {
		r.Out.Note("finishing %s; if you interrupt again, it may stay paused until you run: %s", r.where(), unpause)
	})()
	ctx = context.WithoutCancel(ctx)

	var unanswered bool
	err := r.retry(ctx, func() error {
		err := r.API.SetPaused(ctx, r.nsqd, r.Topic, true)
		unanswered = unanswered || errors.Is(err, context.DeadlineExceeded)
		return err
	})
	if err == nil {
		if err = r.create(ctx); err != nil && !nsqdapi.IsTopicGone(err) && r.mayHaveCreatedSome(ctx) {
			return r.leavePaused(err)
		}
	}
	// A request that failed may still have paused the topic.
	failed := r.retry(ctx, func() error { return r.API.SetPaused(ctx, r.nsqd, r.Topic, false) })
	if failed != nil && !nsqdapi.IsTopicGone(failed) {
		return r.leavePaused(failed)
	}
	if unanswered {
		r.Out.Warn(fmt.Sprintf("%s may yet be paused by a request that timed out; if it delivers nothing, run: %s",
			r.where(), unpause))
	}
	return err
}

// mayHaveCreatedSome reports whether unpausing could give the backlog to only some of the channels.
// A request whose response was lost may have created one.
func (r *repair) mayHaveCreatedSome(ctx context.Context) bool {
	if r.created > 0 {
		return true
	}
	state, _, err := r.state(ctx)
	return err != nil || slices.ContainsFunc(r.channels, state.HasChannel)
}

// leavePaused prints the commands that finish the repair, and returns errLeftPaused. Repeating the
// lookupctl command would not be enough, because lookupctl never ends a pause that it did not begin.
func (r *repair) leavePaused(cause error) error {
	warning := fmt.Sprintf("lookupctl: warning: %s may still be paused: %v%s, then finish with these commands, "+
		"since lookupctl will not unpause it:", r.where(), cause, adviceOnNsqd(cause))
	var commands []string
	for _, channel := range r.channels[r.created:] {
		commands = append(commands, output.Sanitize(r.curl("/channel/create", channel)))
	}
	commands = append(commands, output.Sanitize(r.curl("/topic/unpause", "")))
	// A single write keeps the lines of concurrent repairs apart.
	r.Out.WriteStderr(output.Sanitize(warning) + "\n  " + strings.Join(commands, " &&\n  "))
	return fmt.Errorf("%s %w", r.where(), errLeftPaused)
}

func (r *repair) create(ctx context.Context) error {
	for _, channel := range r.channels {
		err := r.retry(ctx, func() error { return r.API.CreateChannel(ctx, r.nsqd, r.Topic, channel) })
		if err != nil {
			return err
		}
		r.created++
	}
	return nil
}

func (r *repair) state(ctx context.Context) (state nsqdapi.Topic, exists bool, err error) {
	err = r.retry(ctx, func() (err error) {
		state, exists, err = r.API.Topic(ctx, r.nsqd, r.Topic)
		return err
	})
	return state, exists, err
}

// retry sends a request until it succeeds, is rejected for good, or has had all its attempts.
func (r *repair) retry(ctx context.Context, send func() error) error {
	for attempt := 1; ; attempt++ {
		err := send()
		rejected, ok := errors.AsType[*nsqdapi.Error](err)
		isFinal := err == nil || (ok && rejected.Status < http.StatusInternalServerError)
		if isFinal || attempt == nsqdAttempts || !await.Sleep(ctx, r.PollEvery) {
			return err
		}
	}
}

func (r *repair) where() string { return "topic " + r.Topic + " on " + r.Names.NameOf(r.nsqd) }

func (r *repair) receives(what string) string {
	if len(r.channels) > 1 {
		return "each receives " + what
	}
	return "it receives " + what
}

// curl returns the command that posts to a route of the nsqd.
func (r *repair) curl(path, channel string) string {
	query := client.Params("topic", r.Topic, "channel", channel).Encode()
	return "curl -fsS -X POST " + findings.Quote("http://"+r.nsqd+path+"?"+query)
}
