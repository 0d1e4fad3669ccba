//go:build unix

package local

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// cpuTime returns the CPU time of this process.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// An operator deletes all topics in the registry, and then on the nsqd. The marks go with the names, and an
// UNREGISTER costs about the same however many there are.
func TestUnregisterAfterAMassDeletion(t *testing.T) {
	const topics = 5000
	cost := func(marked bool) (took time.Duration) {
		run(t, func(r *replica) {
			s := r.connect(1)
			for n := range topics {
				r.register(s, fmt.Sprint("t", n), "c")
			}
			time.Sleep(time.Second)
			if marked {
				r.atPeer(fsm.DeleteTopic(fsm.AllTopics))
			}
			began := cpuTime()
			for n := range topics {
				r.unregister(s, fmt.Sprint("t", n))
			}
			took = cpuTime() - began
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(s.deleted) > 0 {
				t.Errorf("%d marks remain", len(s.deleted))
			}
		})
		return took
	}
	if plain, marked := cost(false), min(cost(true), cost(true)); marked > 5*plain {
		t.Errorf("the UNREGISTERs take %s of CPU time, but only %s without marks", marked, plain)
	}
}
