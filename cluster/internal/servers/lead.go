package servers

import (
	"context"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Duty is a task of the leader. It must return when its context is canceled at the end of the term.
type Duty func(context.Context)

// Lead runs the duties in every term in which this replica leads. The duties start after the
// establish function has returned true. All duties of one term return before the duties of the next
// term start. Lead runs until ctx is canceled.
func (l *Leadership) Lead(
	ctx context.Context,
	establish func(context.Context, *Term) bool,
	duties ...Duty,
) {
	for {
		term, ok := l.Await(ctx, func(t *Term) bool { return t.Own })
		if !ok {
			return
		}
		leadOnce(ctx, term, establish, duties)
	}
}

func leadOnce(
	ctx context.Context,
	term *Term,
	establish func(context.Context, *Term) bool,
	duties []Duty,
) {
	ctx, end := term.Context(ctx)
	defer end()
	if !establish(ctx, term) {
		return
	}
	await.Each(duties, func(d Duty) { d(ctx) })
}
