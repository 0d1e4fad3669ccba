package bench

import (
	"context"
	"fmt"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// single measures one nsqd that has as many topics as all the nsqds of a registration storm
// combined.
func (b *bench) single(ctx context.Context) error {
	topics := b.sizes.nsqds * b.sizes.topics
	took := map[string]*figure{nsqlookupd: {who: nsqlookupd}, raftlookupd: {who: raftlookupd}}
	memory := map[string]*figure{nsqlookupd: {who: nsqlookupd}, raftlookupd: {who: raftlookupd}}
	for range b.sizes.runs {
		for _, start := range []starter{b.nsqlookupd, b.replicas(1)} {
			if err := b.oneSingle(ctx, start, topics, took, memory); err != nil {
				return err
			}
		}
	}
	name := fmt.Sprintf("one nsqd with %s topics, one replica: ", digits(float64(topics)))
	b.add(row{
		name:   name + "until all are applied",
		unit:   inSeconds,
		theirs: *took[nsqlookupd],
		ours:   *took[raftlookupd],
		aim:    "at most 1x",
	})
	b.add(row{
		name:   name + "memory (RSS)",
		unit:   inBytes,
		theirs: *memory[nsqlookupd],
		ours:   *memory[raftlookupd],
		aim:    "at most 0.9x",
	})
	return nil
}

func (b *bench) oneSingle(ctx context.Context, start starter, topics int, took, memory map[string]*figure) error {
	st, err := b.stage(ctx, start, 1, stormWarm)
	if err != nil {
		return err
	}
	defer st.close()
	defer b.profile("single", st.system)()
	c, _, err := st.storm(ctx, "storm", topics)
	if err != nil {
		return err
	}
	f := took[st.who]
	f.values = append(f.values, c.wall.Seconds())
	f.cost = f.cost.plus(c)
	await.Sleep(ctx, b.sizes.settle)
	r, err := st.largest()
	memory[st.who].values = append(memory[st.who].values, r.all)
	return err
}
