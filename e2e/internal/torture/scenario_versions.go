package torture

import (
	"context"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
)

// beginOlder makes all replicas start with the last release.
func beginOlder(f *fleet.Fleet) error {
	older, err := fault.BuildLastRelease()
	for _, replica := range f.Replicas {
		replica.Program = older
	}
	return err
}

// upgrade upgrades the replicas in random order. The replica that goes first is also rolled back
// once and upgraded again. A fault is injected after each step.
func upgrade(r *run, ctx context.Context) error {
	order := slices.Clone(r.scene.Replicas)
	r.chance.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	first, older := order[0], order[0].Program
	if err := r.disturb(ctx); err != nil {
		return err
	}
	if err := r.replace(ctx, first, ""); err != nil {
		return err
	}
	if err := r.replace(ctx, first, older); err != nil {
		return err
	}
	for _, victim := range order {
		if err := r.replace(ctx, victim, ""); err != nil {
			return err
		}
	}
	_, err := fleet.Until(ctx, recoverTimeout, func() error { return r.scene.FormatActive(ctx) })
	return err
}

// replace restarts a replica with another binary and then injects a fault.
func (r *run) replace(ctx context.Context, victim *fleet.Replica, program string) error {
	f := fault.Replace(r.scene, victim, program)
	f.Length = time.Second
	if err := r.step(ctx, f, nil); err != nil {
		return err
	}
	return r.disturb(ctx)
}

// disturb injects a short fault of a kind that both versions tolerate.
func (r *run) disturb(ctx context.Context) error {
	const longest = 3 * time.Second
	f := fault.Draw(r.scene, r.chance, []string{"f1", "f2", "f3"})
	f.Length = min(f.Length, longest)
	return r.step(ctx, f, nil)
}
