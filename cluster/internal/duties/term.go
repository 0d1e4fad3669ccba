package duties

import (
	"context"
	"sync"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// duty is a task of the leader. Its context ends with the term, and the duty returns then.
type duty func(context.Context)

// lead runs the duties in each term in which this replica is the leader, as soon as establish has returned true. They
// have all returned before the next term begins. Lead runs until the context ends.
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

// Run carries out the leader's duties whenever this replica is the leader, until the context ends.
func (l *Leader) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { l.progress.run(ctx) })
	pilot := l.newPilot()
	lead(ctx, l.leadership, l.establish,
		l.reconcileMembers, // adds new replicas
		l.markLost,         // declares replicas lost that do not answer
		l.raiseFormat,      // puts a newer format of log entries in force
		l.keys.Distribute,  // gives every server the cluster's keys
		l.checkpoints,      // commits fingerprints
		l.clearTombstones,  // ends old tombstones
		l.watchPlacement,   // transfers leadership to a voter with better links or a faster disk
		func(ctx context.Context) { // gives votes to new replicas
			pilot.Start(ctx)
			<-ctx.Done()
			<-pilot.Stop()
		})
	return nil
}

// establish commits a checkpoint in the new term. After that this replica has applied all that earlier leaders have
// committed. It returns false if the term or the context ends first.
func (l *Leader) establish(ctx context.Context, term *servers.Term) bool {
	for {
		s := l.registry.Head()
		committed := l.ProposeCommands(fsm.Checkpoint(s.Index(), s.Fingerprint()))
		if l.leadership.Term() != term { // the entry may be of a later term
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
