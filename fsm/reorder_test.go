package fsm

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestGroupingDoesNotDependOnTheBatchSize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		keys := rapid.SliceOf(rapid.IntRange(0, 5)).Draw(t, "keys")
		order, want := []int{3, 9}, make(map[int][]*topic)
		topics := make([]*topic, len(keys))
		for i, key := range keys {
			topics[i] = &topic{}
			if want[key] = append(want[key], topics[i]); !slices.Contains(order, key) {
				order = append(order, key)
			}
		}
		pairs := func(yield func(int, *topic) bool) {
			for i, key := range keys {
				if !yield(key, topics[i]) {
					return
				}
			}
		}
		var got []int
		for g := range groupTopics([]int{3, 9}, pairs, rapid.IntRange(1, 12).Draw(t, "batch")) {
			got = append(got, g.key)
			for range 2 { // /nodes reads an nsqd's topics twice.
				if topics := slices.Collect(g.topics); !slices.Equal(topics, want[g.key]) {
					t.Fatalf("key %d has %d topics, want %d", g.key, len(topics), len(want[g.key]))
				}
			}
		}
		if !slices.Equal(got, order) {
			t.Fatalf("the keys are %v, want %v", got, order)
		}
	})
}

func TestAllChannelsAreSortedAcrossBatches(t *testing.T) {
	for _, distinct := range []int{minNameBatch, 2*minNameBatch + 1} {
		changes, want := []Change{OpenReplica("a")}, []string(nil)
		for i := range distinct + 100 {
			want = append(want, fmt.Sprint("c", i*7919%distinct))
			changes = append(changes, CreateChannel(fmt.Sprint("t", i/4), want[i]))
		}
		r := New()
		for i, c := range changes {
			h := Header{Replica: "a", Incarnation: 1, First: uint64(i + 1)}
			if _, err := r.Apply(uint64(i+1), h.AppendEntry(nil, 1, AppendChange(nil, &c))); err != nil {
				t.Fatal(err)
			}
		}
		if slices.Sort(want); !slices.Equal(r.State().ChannelNames(AllTopics), want) {
			t.Errorf("%d names are not listed in order, once for each topic", distinct)
		}
	}
}
