package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// heap returns the size of the live heap.
func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// The footprint is at least the memory that a registry uses, and at most three times as much. A snapshot
// preserves it, and the sessions take their share of it with them.
func TestFootprint(t *testing.T) {
	for name, c := range map[string]struct{ nsqds, replicas, topics, channels int }{
		"topics":            {1, 1, 4000, 0},
		"a channel each":    {1, 3, 4000, 1},
		"channels":          {1, 3, 100, 40},
		"shared topics":     {100, 1, 50, 1},
		"shared, three":     {400, 3, 50, 1},
		"shared, bare":      {100, 1, 100, 0},
		"nsqds":             {3000, 1, 0, 0},
		"nsqds, everywhere": {1000, 3, 0, 0},
	} {
		l := newTape(t)
		// Fill the bounded rings, which do not grow with the registry.
		operator := l.journal("operator")
		for range 5000 {
			operator.send(CreateTopic("t"), DeleteTopic("t"))
		}
		var closes []func()
		before := heap()
		for replica := range c.replicas {
			j := l.journal(fmt.Sprint(replica))
			for n := range c.nsqds {
				session := j.identify(nsqd(fmt.Sprintf("nsqd-%d.nsqd.messaging.svc.cluster.local", n)))
				closes = append(closes, func() { j.send(CloseSession(session)) })
				for i := range c.topics {
					topic := fmt.Sprintf("%064d", i)
					j.send(Register(session, topic, ""))
					for k := range c.channels {
						j.send(Register(session, topic, fmt.Sprintf("%064d", k)))
					}
				}
			}
		}
		state := l.r.State()
		used, estimate := int64(heap()-before), state.Footprint()
		if estimate < used || estimate > 3*used {
			t.Errorf("%s: the footprint is %d bytes, and the heap has grown by %d", name, estimate, used)
		}
		var snapshot bytes.Buffer
		restored := New()
		if _, err := state.WriteTo(&snapshot); err != nil || restored.Restore(&snapshot) != nil {
			t.Fatalf("%s: cannot copy the registry", name)
		}
		if got := restored.Head().Footprint(); got != estimate {
			t.Errorf("%s: the footprint is %d after a restore, want %d", name, got, estimate)
		}
		if c.channels > 0 {
			operator.send(DeleteChannel(fmt.Sprintf("%064d", 0), fmt.Sprintf("%064d", 0)),
				CreateChannel(fmt.Sprintf("%064d", 0), "unheld"))
		}
		for _, closeSession := range closes {
			closeSession()
		}
		if got, want := l.r.Head().Footprint(), int64(c.topics*(TopicBytes+c.channels*ChannelBytes)); got != want {
			t.Errorf("%s: the footprint is %d without sessions, want %d", name, got, want)
		}
	}
}

// No value in the registry may keep the memory of a whole entry alive.
func TestEntriesAreNotRetained(t *testing.T) {
	const entries, padding = 200, 64 << 10
	long := strings.Repeat("n", padding) // the name of a node that does not exist
	l := newTape(t)
	before := heap()
	for i := range entries {
		name := fmt.Sprint("name-", i)
		j := l.journal(name)
		j.send(Tombstone("t", long), OpenSession(nsqd(name)), Register(3, name, name), Register(3, "t", name),
			CreateTopic("made-"+name), CreateChannel("made-"+name, "c-"+name), Tombstone("t", name+":4151"))
		j.apply(journalEntry(Header{name, 2, 1}, OpenReplica(name), Tombstone("t", long)))
		l.decide(LoseReplica(name, 2), ClearTombstone("t", ProducerKey{long, 1}, 1))
	}
	if grown := int64(heap() - before); grown > entries*padding/2 {
		t.Fatalf("the heap has grown by %d bytes", grown)
	}
	runtime.KeepAlive(l)
}
