package local

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Topics and channels come from the same pool of names, so that confusing the two kinds of records
// shows up. The pool is large enough to make the table grow several times.
func TestNameSetAgreesWithMap(t *testing.T) {
	names := []string{strings.Repeat("x", fsm.MaxNameLength)}
	for i := range 10 * topicsPerBucket {
		names = append(names, fmt.Sprint(i))
	}
	random := rand.New(rand.NewPCG(1, 2))
	var set nameSet
	want := map[string][]string{}
	for step := range 5000 {
		topic, channel := names[random.IntN(len(names))], ""
		if random.IntN(4) > 0 {
			channel = names[random.IntN(5)]
		}
		if step%2 == 0 { // One topic gets more channels than its bucket takes.
			topic, channel = "busy", fmt.Sprintf("%040d", random.IntN(100))
		}
		channels, hasTopic := want[topic]
		i, hasChannel := slices.BinarySearch(channels, channel)
		if gotTopic, gotChannel := set.has(topic, channel); gotTopic != hasTopic || gotChannel != hasChannel {
			t.Fatalf("step %d: has(%q, %q) = %v, %v; the channels are %q", step, topic, channel,
				gotTopic, gotChannel, channels)
		}

		if random.IntN(3) > 0 {
			set.add(topic, channel)
			if channel != "" && !hasChannel {
				channels = slices.Insert(channels, i, channel)
			}
			want[topic] = channels
		} else {
			set.remove(topic, channel)
			if channel == "" {
				delete(want, topic)
			} else if hasChannel {
				want[topic] = slices.Delete(channels, i, i+1)
			}
		}

		size := len(want)
		for _, channels := range want {
			size += len(channels)
		}
		if set.len() != size {
			t.Fatalf("step %d: len is %d, want %d", step, set.len(), size)
		}
	}
	if len(set.overflow["busy"]) == 0 {
		t.Error("no channel has overflowed")
	}
	clone := set.clone()
	if clone.remove("busy", ""); clone.len() != set.len()-1-len(want["busy"]) {
		t.Errorf("without the busy topic, %d of %d names remain", clone.len(), set.len())
	}
	if got := maps.Collect(set.all()); !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the set holds %v, want %v", got, want)
	}
	if len(set.buckets) < 8 {
		t.Errorf("%d topics are in only %d buckets", set.topics, len(set.buckets))
	}
}

// An iterator that went on after its loop has ended would panic.
func TestCoveredByStopsWhenAsked(t *testing.T) {
	var set nameSet
	set.add("a", "c")
	set.add("b", "c")
	for want := 1; want <= set.len(); want++ {
		calls := 0
		set.coveredBy(fsm.Deletion{Topic: fsm.AllTopics})(func(name) bool {
			calls++
			return calls < want
		})
		if calls != want {
			t.Errorf("%d names, want %d", calls, want)
		}
	}
}
