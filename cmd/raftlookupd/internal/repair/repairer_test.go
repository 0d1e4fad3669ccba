package repair

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// A pass reads the registry, which slows down the registrations that follow.
func TestCrowdIsCheckedOnceASecond(t *testing.T) {
	for nsqds, want := range map[int]time.Duration{crowd - 1: batchTime, crowd + 1: fetchTime} {
		r := New(Config{})
		connect := func(name string) { r.Watch(fsm.ProducerInfo{BroadcastAddress: name}, nil) }
		connect("first")
		began := time.Now().Add(time.Hour) // Every job is due by then.
		r.takeDue(began)
		for i := range nsqds {
			connect(fmt.Sprint("nsqd", i))
		}
		var taken []batch
		var waited time.Duration
		for len(taken) == 0 && waited < time.Minute {
			waited += batchTime
			taken, _ = r.takeDue(began.Add(waited))
		}
		if len(taken) != nsqds || waited != want {
			t.Errorf("%d of %d nsqds were taken after %s, want all after %s", len(taken), nsqds, waited, want)
		}
	}
}

func TestCrowdDelaysNoRepairThatHasBegun(t *testing.T) {
	r := New(Config{})
	s := r.Watch(fsm.ProducerInfo{BroadcastAddress: "first"}, nil).(*session)
	began := time.Now().Add(time.Hour)
	taken, _ := r.takeDue(began)
	s.drop(taken[0].due[0])
	s.queue(jobKey{declared, "orders"}, nil)
	s.release()
	for i := range crowd + 1 {
		r.Watch(fsm.ProducerInfo{BroadcastAddress: fmt.Sprint("nsqd", i)}, nil)
	}
	if taken, _ = r.takeDue(began.Add(batchTime)); len(taken) != 1 || taken[0].session != s {
		t.Errorf("%d nsqds were taken, want only the one whose repair has begun", len(taken))
	}
}
