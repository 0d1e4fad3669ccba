package fsm

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// No value in the registry may keep the memory of a whole entry alive.
func TestEntriesAreNotRetained(t *testing.T) {
	const entries, padding = 200, 64 << 10
	long := strings.Repeat("n", padding) // the name of a node that does not exist
	heap := func() uint64 {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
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
