package torture

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
)

// pingInterval is nsqd's PING interval.
const pingInterval = 15 * time.Second

// leaveOne kills all replicas but one, for longer than the isolation timeout.
func leaveOne(r *run, ctx context.Context) error {
	f := fault.Kill(r.scene, r.scene.Replicas[1:]...)
	f.Length = 40 * time.Second
	return r.step(ctx, f, nil)
}

// vanish isolates and then pauses the only replica that some nsqds are connected to. The nsqds must
// stay listed everywhere.
func vanish(r *run, ctx context.Context) error {
	victim := r.scene.Replicas[0]
	// The last partition outlasts the 30 s isolation timeout.
	for _, cut := range []time.Duration{time.Second, 3 * time.Second, 35 * time.Second} {
		f := fault.CutOff(r.scene, victim)
		f.Length = cut
		if err := r.step(ctx, f, nil); err != nil {
			return err
		}
	}
	for _, pause := range []time.Duration{1500 * time.Millisecond, 5 * time.Second, 16 * time.Second} {
		f := fault.Pause(victim)
		f.Length = pause
		if err := r.step(ctx, f, nil); err != nil {
			return err
		}
	}
	// An nsqd notices a lost connection only at its next PING.
	return fleet.Hold(ctx, pingInterval)
}
