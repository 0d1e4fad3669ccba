package duties

import (
	"context"
	"sync"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// duty is a task of the leader. It must return when its context is canceled at the end of the term.
type duty func(context.Context)

// lead runs the duties in every term in which this replica leads. The duties start after the
// establish function has returned true. All duties of one term return before the duties of the next
// term start. lead runs until ctx is canceled.
func lead(
	ctx context.Context,
	of *servers.Leadership,
	establish func(context.Context, *servers.Term) bool,
	duties ...duty,
) {
	for {
		term, ok := of.Await(ctx, func(t *servers.Term) bool { return t.Own })
		if !ok {
			return
		}
		leadOnce(ctx, term, establish, duties)
	}
}

func leadOnce(
	ctx context.Context,
	term *servers.Term,
	establish func(context.Context, *servers.Term) bool,
	duties []duty,
) {
	ctx, end := term.Context(ctx)
	defer end()
	if !establish(ctx, term) {
		return
	}
	var running sync.WaitGroup
	for _, d := range duties {
		running.Go(func() { d(ctx) })
	}
	running.Wait()
}

// Run performs the leader's duties whenever this replica leads, until ctx is canceled.
func (l *Leader) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { l.progress.run(ctx) })
	pilot := l.newPilot()
	lead(ctx, l.leadership, l.establish,
		l.reconcileMembers,
		l.markLost,
		l.raiseFormat,
		l.keys.Distribute,
		l.checkpoints,
		l.clearTombstones,
		l.watchPlacement,
		// This duty runs autopilot, which promotes new replicas to voters.
		func(ctx context.Context) {
			pilot.Start(ctx)
			<-ctx.Done()
			<-pilot.Stop()
		})
	return nil
}

// establish commits a checkpoint in the new term. Once the checkpoint is applied, this replica has
// applied everything that earlier leaders committed. establish returns false if the term ends or
// ctx is canceled first.
func (l *Leader) establish(ctx context.Context, term *servers.Term) bool {
	for {
		s := l.registry.Head()
		committed := l.ProposeCommands(fsm.Checkpoint(s.Index(), s.Fingerprint()))
		// Check the term again, because the entry may have been committed in a later term.
		if l.leadership.Term() != term {
			return false
		}
		if committed {
			term.Establish()
			return true
		}
		if !await.Sleep(ctx, requestRetry) {
			return false
		}
	}
}
