package nsqds

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// attempts is how often a request is sent to an nsqd. All those requests are idempotent.
const attempts = 3

// CarryOut performs the steps of a plan, several nsqds at a time, and returns their outcomes. It
// also passes each outcome to report as soon as it is known, one at a time.
func (f *Fleet) CarryOut(ctx context.Context, plan Plan, report func(Outcome)) (outcomes []Outcome) {
	var perNsqd [][]Step
	for i, step := range plan.Steps {
		if i == 0 || compare(step.Nsqd, plan.Steps[i-1].Nsqd) != 0 {
			perNsqd = append(perNsqd, nil)
		}
		perNsqd[len(perNsqd)-1] = append(perNsqd[len(perNsqd)-1], step)
	}
	var mu sync.Mutex // guards outcomes and report
	_ = client.ForEach(ctx, f.Out, "creating channels on nsqds", perNsqd,
		func(ctx context.Context, steps []Step) error {
			// An nsqd that has failed must not cost a timeout, or be left with a pause, for each of its topics.
			var failure error
			for i, step := range steps {
				r := repair{f, Outcome{Step: step, Result: Skipped, Remaining: step.Channels,
					Err: cmp.Or(failure, ctx.Err())}}
				if r.Err == nil {
					r.run(ctx, i == 0)
					failure = r.Err
				}
				mu.Lock()
				outcomes = append(outcomes, r.Outcome)
				report(r.Outcome)
				mu.Unlock()
			}
			return nil // The other nsqds must still get their channels.
		})
	return outcomes
}

// repair carries out one step, and records what happens in its Outcome.
type repair struct {
	*Fleet
	Outcome
}

func (r *repair) run(ctx context.Context, isFirstOnNsqd bool) {
	r.Result = Failed
	if isFirstOnNsqd {
		r.Err = r.retry(ctx, func() error { return r.checkIdentity(ctx, r.Nsqd) })
	}
	if r.Err == nil {
		r.Err = r.act(ctx)
	}
	switch {
	case r.Err == nil && len(r.Created) > 0:
		r.Result = Done
	case r.Err == nil, nsqdapi.IsTopicGone(r.Err): // The nsqd fetches the channels if it creates the topic again.
		r.Result, r.Remaining, r.Err = NothingToDo, nil, nil
	}
}

// act takes the least action that gives every channel its messages. An nsqd hands a topic's backlog
// to the channels that exist as soon as there is one, so a topic that has none and gets several is
// paused meanwhile. No other topic is ever paused.
func (r *repair) act(ctx context.Context) error {
	if r.state == hasChannel || (r.state == noChannel && len(r.Channels)+len(r.forBacklog) == 1) {
		return r.create(ctx)
	}
	// The registry can lag behind the nsqd, and knows nothing of messages or pauses.
	topic, exists, err := r.readTopic(ctx)
	if err != nil || !exists {
		return err
	}
	r.Remaining = slices.DeleteFunc(slices.Clone(r.Remaining), topic.HasChannel)
	if len(topic.Channels) == 0 && topic.Messages() > 0 {
		// A lost backlog cannot be brought back, whereas a surplus channel can be deleted.
		r.Remaining, r.Waiting = slices.Sorted(slices.Values(slices.Concat(r.Remaining, r.forBacklog))), topic.Queue
	}
	r.Pause = NotPaused
	if topic.Paused {
		r.Pause = AlreadyPaused
	} else if len(topic.Channels) == 0 && len(r.Remaining) > 1 {
		return r.createWhilePaused(ctx)
	}
	return r.create(ctx)
}

// createWhilePaused pauses the topic, creates the channels and unpauses it. It ignores the
// cancellation of ctx, because stopping halfway would leave the topic paused.
func (r *repair) createWhilePaused(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() {
		r.Out.Note("finishing %s; if you interrupt again, it may stay paused until you run: %s",
			r.Step, r.Step.Curl("/topic/unpause", ""))
	})()
	ctx = context.WithoutCancel(ctx)

	err := r.retry(ctx, func() error {
		err := r.API.SetPaused(ctx, r.Nsqd.HTTPAddress(), r.Topic, true)
		if errors.Is(err, context.DeadlineExceeded) {
			r.Pause = PauseMayFollow
		}
		return err
	})
	if err == nil {
		if err = r.create(ctx); err != nil && !nsqdapi.IsTopicGone(err) && r.mayHaveCreatedSome(ctx) {
			r.Result = LeftPaused
			return err
		}
	}
	// A request that failed may still have paused the topic.
	failed := r.retry(ctx, func() error { return r.API.SetPaused(ctx, r.Nsqd.HTTPAddress(), r.Topic, false) })
	if failed != nil && !nsqdapi.IsTopicGone(failed) {
		r.Result = LeftPaused
		return failed
	}
	return err
}

// mayHaveCreatedSome reports whether unpausing could give the backlog to only some of the channels.
// A request whose response was lost may have created one.
func (r *repair) mayHaveCreatedSome(ctx context.Context) bool {
	if len(r.Created) > 0 {
		return true
	}
	topic, _, err := r.readTopic(ctx)
	return err != nil || slices.ContainsFunc(r.Remaining, topic.HasChannel)
}

func (r *repair) create(ctx context.Context) error {
	for _, channel := range r.Remaining {
		err := r.retry(ctx, func() error { return r.API.CreateChannel(ctx, r.Nsqd.HTTPAddress(), r.Topic, channel) })
		if err != nil {
			return err
		}
		r.Created, r.Remaining = append(r.Created, channel), r.Remaining[1:]
	}
	return nil
}

func (r *repair) readTopic(ctx context.Context) (topic nsqdapi.Topic, exists bool, err error) {
	err = r.retry(ctx, func() (err error) {
		topic, exists, err = r.API.Topic(ctx, r.Nsqd.HTTPAddress(), r.Topic)
		return err
	})
	return topic, exists, err
}

// retry sends a request until it succeeds, fails for good, or has had all its attempts.
func (f *Fleet) retry(ctx context.Context, send func() error) error {
	for attempt := 1; ; attempt++ {
		err := send()
		isFinal := err == nil || isRejection(err) || errors.Is(err, errOtherNsqd)
		if isFinal || attempt == attempts || !await.Sleep(ctx, f.PollEvery) {
			return err
		}
	}
}
