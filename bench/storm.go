package bench

import (
	"context"
	"fmt"
	"strings"
)

// stormWarm is the number of topics that each nsqd registers first, as a warm-up.
const stormWarm = 5

// storm measures a registration storm: all nsqds register all their topics at the same time, as
// they do after a lookupd has restarted.
func (b *bench) storm(ctx context.Context) error {
	theirs, ours, alone := &figure{who: nsqlookupd}, &figure{who: raftlookupd}, &figure{who: raftlookupd}
	floor := &figure{who: bareRaft}
	var notes []string
	for range b.sizes.runs {
		for _, m := range []struct {
			start starter
			to    *figure
		}{{b.nsqlookupd, theirs}, {b.replicas(1), alone}, {b.replicas(3), ours}} {
			note, err := b.oneStorm(ctx, m.start, m.to)
			if err != nil {
				return err
			}
			if m.to == ours {
				notes = append(notes, note)
			}
		}
		if err := b.bareStorm(floor); err != nil {
			return err
		}
	}
	name := "storm, " + stormName(b.sizes.nsqds, b.sizes.topics) +
		", spread over 3 replicas, until applied on all three"
	b.add(row{
		name:   name,
		unit:   perSecond,
		theirs: *theirs,
		ours:   *ours,
		aim:    "at least 1.0x, stretch 1.5x",
		limits: "until the last OK: " + strings.Join(notes, ", "),
	})
	b.add(row{
		name:   "the same storm on a single replica",
		unit:   perSecond,
		theirs: *theirs,
		ours:   *alone,
		aim:    "–",
		limits: "the row above is slower because two more replicas share the same cores",
	})
	b.add(row{
		name:   "the same changes through 3 bare Raft nodes, 256 per entry, until applied on all three",
		unit:   perSecond,
		theirs: *floor,
		ours:   *ours,
		aim:    "–",
		limits: "bare Raft: one process, no nsqds, no decoding",
	})
	return nil
}

func (b *bench) oneStorm(ctx context.Context, start starter, to *figure) (note string, err error) {
	st, err := b.stage(ctx, start, b.sizes.nsqds, stormWarm)
	if err != nil {
		return "", err
	}
	defer st.close()
	defer b.profile("storm", st.system)()
	c, answered, err := st.storm(ctx, "storm", b.sizes.topics)
	if err != nil {
		return "", err
	}
	registers := float64(b.sizes.nsqds * b.sizes.topics)
	to.values = append(to.values, registers/c.wall.Seconds())
	to.cost = to.cost.plus(c)
	return fmt.Sprintf("%s (%s)", inSeconds.format(answered.Seconds()), st.fleet.describeResponses()), nil
}
