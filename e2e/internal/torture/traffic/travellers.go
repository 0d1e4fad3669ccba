package traffic

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	// shortestStay is the minimum time that a moving nsqd stays at one address. It is long enough
	// for the consumers, which poll every five seconds, to poll several times.
	shortestStay = 20 * time.Second
	longestStay  = 40 * time.Second
	// stopTimeout leaves nsqd time to finish its requests.
	stopTimeout = 30 * time.Second
)

// Share adds a simulated nsqd with the same broadcast address as a real nsqd. The simulated nsqd
// registers and unregisters the real nsqd's topics. The real nsqd must nevertheless stay listed for
// those topics.
func (t *Traffic) Share(n *fleet.Nsqd) {
	t.loops.Go(func() { t.simulate(t.active, n.PeerIP(), []string{fleet.Common, n.Own()}, t.random(600)) })
}

// Travel repeatedly moves a real nsqd to a new address. Its old addresses must be unlisted, and its
// messages must reach the consumers from each new address.
func (t *Traffic) Travel(n *fleet.Nsqd) {
	t.move(n, t.random(601), t.publish, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		_, err := n.Process.Stop(ctx)
		return err
	})
}

// Perish is like Travel, but kills the nsqd each time. Nothing is published to this nsqd, because a
// kill would lose messages.
func (t *Traffic) Perish(n *fleet.Nsqd) {
	rest := func(ctx context.Context, _ *fleet.Nsqd) { <-ctx.Done() }
	t.move(n, t.random(602), rest, func() error { n.Process.Kill(); return nil })
}

// move restarts an nsqd at one address after another, until the traffic stops.
func (t *Traffic) move(n *fleet.Nsqd, r *rand.Rand, stay func(context.Context, *fleet.Nsqd), end func() error) {
	t.loops.Go(func() {
		for {
			staying, leave := context.WithTimeout(t.active,
				shortestStay+time.Duration(r.Int64N(int64(longestStay-shortestStay))))
			stay(staying, n)
			leave()
			if t.active.Err() != nil {
				return
			}
			former := n.PeerIP()
			err := end()
			t.endsForGood(former)
			if err = errors.Join(err, n.Move(t.fleet.Lab.NewAddress()), n.Start()); err != nil {
				t.out.Add(history.Noise{Replica: n.Node.Name, Line: err.Error()})
				return
			}
		}
	})
}
