package journal

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// checkBatch builds the next batch in the given format and compares its changes with want.
func checkBatch(t *testing.T, j *Journal, format uint64, first uint64, want ...fsm.Change) {
	t.Helper()
	b, ok := j.next(FormatAt{Format: format, At: time.Now()}, 1)
	if !ok {
		t.Fatal("no batch")
	}
	var changes []byte
	for _, c := range want {
		changes = fsm.AppendChange(changes, &c)
	}
	h := fsm.Header{Replica: "id", Incarnation: 1, First: first}
	if !bytes.Equal(b.entry, h.AppendEntry(nil, len(want), changes)) {
		t.Errorf("the batch from %d on is not %+v", b.first, want)
	}
}

// In format 0, a Detach is sent as CloseSession, which release 0.1.0 understands.
func TestDetachOfEachFormat(t *testing.T) {
	j, o := New("id", 1), &owner{}
	mustAppend(t, j, fsm.OpenReplica("r1"), o)
	mustAppend(t, j, fsm.Detach(300), o)
	mustAppend(t, j, fsm.CloseSession(301), o)
	mustAppend(t, j, fsm.Detach(302), o)
	checkBatch(t, j, 0, 1, fsm.OpenReplica("r1"), fsm.CloseSession(300), fsm.CloseSession(301), fsm.CloseSession(302))
	j.rewind() // The format is raised before the resend.
	checkBatch(t, j, 1, 1, fsm.OpenReplica("r1"), fsm.Detach(300), fsm.CloseSession(301), fsm.Detach(302))
	bytes := j.bytes
	j.Observe(4, ok)
	if len(o.told) != 4 || j.bytes != 0 || bytes == 0 {
		t.Errorf("the owner received %v, %d bytes are left of %d", o.told, j.bytes, bytes)
	}
}

// A CloseSession that waited in the journal for more than a second, or across a pause, is sent as
// Detach.
func TestLateClose(t *testing.T) {
	for name, tc := range map[string]struct {
		wait, again time.Duration // delays before the first send and before the resend
		paused      bool
		want        []fsm.Change
	}{
		"at once":          {0, 0, false, []fsm.Change{fsm.CloseSession(9), fsm.CloseSession(9)}},
		"a second":         {0, CloseAge, false, []fsm.Change{fsm.CloseSession(9), fsm.CloseSession(9)}},
		"sent again late":  {0, CloseAge + 1, false, []fsm.Change{fsm.CloseSession(9), fsm.Detach(9)}},
		"sent late":        {CloseAge + 1, 0, false, []fsm.Change{fsm.Detach(9), fsm.Detach(9)}},
		"after a pause":    {0, 0, true, []fsm.Change{fsm.Detach(9), fsm.Detach(9)}},
		"paused, and late": {CloseAge + 1, CloseAge, true, []fsm.Change{fsm.Detach(9), fsm.Detach(9)}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j, o := New("id", 1), &owner{}
				mustAppend(t, j, fsm.CloseSession(8), o)
				mustAppend(t, j, topicChange(2), o)
				j.next(FormatAt{Format: 1}, 1)
				j.Observe(2, ok) // Applied changes are no longer considered.
				queued := time.Now()
				j.LateClose.Paused = func(since time.Time) bool { return tc.paused && !since.After(queued) }
				mustAppend(t, j, fsm.CloseSession(9), o)
				time.Sleep(tc.wait)
				young := mustAppend(t, j, topicChange(4), o)
				checkBatch(t, j, 1, 3, tc.want[0], topicChange(4))
				j.rewind()
				time.Sleep(tc.again)
				checkBatch(t, j, 1, 3, tc.want[1], topicChange(4))
				j.Observe(young, ok)
				if len(o.told) != 4 || len(j.ends.closes) != 0 || j.bytes != 0 {
					t.Errorf("owner received %v; %d session ends and %d bytes are left",
						o.told, len(j.ends.closes), j.bytes)
				}
			})
		})
	}
}

// A detached session would list the nsqd that the close is meant to unlist.
func TestCloseWithoutAnOwnerIsNeverLate(t *testing.T) {
	j := New("id", 1)
	j.LateClose.Paused = func(time.Time) bool { return true }
	mustAppend(t, j, fsm.CloseSession(8), nil)
	mustAppend(t, j, fsm.CloseSession(9), &owner{})
	checkBatch(t, j, 1, 1, fsm.CloseSession(8), fsm.Detach(9))
}

// Only late CloseSessions become Detach, also when there are several in one batch.
func TestOnlyLateClosesChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := New("id", 1)
		mustAppend(t, j, fsm.CloseSession(1), &owner{})
		mustAppend(t, j, fsm.CloseSession(2), &owner{})
		time.Sleep(CloseAge / 2)
		mustAppend(t, j, fsm.CloseSession(3), &owner{})
		time.Sleep(CloseAge/2 + 1)
		checkBatch(t, j, 1, 1, fsm.Detach(1), fsm.Detach(2), fsm.CloseSession(3))
		j.rewind()
		j.Observe(1, ok)
		time.Sleep(CloseAge)
		mustAppend(t, j, fsm.CloseSession(4), &owner{})
		checkBatch(t, j, 1, 2, fsm.Detach(2), fsm.Detach(3), fsm.CloseSession(4))
		j.rewind()
		checkBatch(t, j, 0, 2, fsm.CloseSession(2), fsm.CloseSession(3), fsm.CloseSession(4))
	})
}

// A replica that was paused or partitioned may have missed the entry that raised the format. Its
// Detach waits until the format is confirmed, because a CloseSession would unlist a live nsqd.
func TestDetachOfAnUnknownFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := New("id", 1)
		before := time.Now()
		time.Sleep(time.Second)
		mustAppend(t, j, topicChange(1), nil)
		mustAppend(t, j, fsm.Detach(9), nil)
		mustAppend(t, j, topicChange(3), nil)
		if b, ok := j.next(FormatAt{Format: 0, At: before}, 1); !ok || b.last != 1 {
			t.Errorf("batch ends at %d, want only the change before the Detach", b.last)
		}
		j.Observe(1, ok)
		if b, ok := j.next(FormatAt{Format: 0, At: before}, 1); ok {
			t.Errorf("a batch from %d to %d", b.first, b.last)
		}
		<-j.unsent // Consume the signal from queuing the changes.
		time.Sleep(resendPause)
		synctest.Wait()
		if len(j.unsent) == 0 {
			t.Error("the sender was not woken to retry")
		}
		checkBatch(t, j, 1, 2, fsm.Detach(9), topicChange(3))
		j.rewind()
		checkBatch(t, j, 0, 2, fsm.CloseSession(9), topicChange(3))
		j.Observe(3, ok)
		if len(j.ends.detaches) > 0 {
			t.Errorf("kept: %v", j.ends.detaches)
		}
	})
}

// A late CloseSession that became a Detach waits for the format too.
func TestLateCloseOfAnUnknownFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := New("id", 1)
		mustAppend(t, j, fsm.CloseSession(9), &owner{})
		time.Sleep(CloseAge)
		known := FormatAt{Format: 0, At: time.Now()} // At this time the change was still a CloseSession.
		time.Sleep(time.Nanosecond)
		if b, ok := j.next(known, 1); ok {
			t.Errorf("a batch from %d to %d", b.first, b.last)
		}
		checkBatch(t, j, 1, 1, fsm.Detach(9))
	})
}

// A lost replica sends an empty batch even while its Detach waits for the format.
func TestLostReplicaWithADetachOfAnUnknownFormat(t *testing.T) {
	j := New("id", 1)
	mustAppend(t, j, topicChange(1), nil)
	j.next(FormatAt{Format: 1, At: time.Now()}, 1)
	j.Observe(1, ok)
	before := FormatAt{Format: 0, At: time.Now().Add(-time.Hour)}
	mustAppend(t, j, fsm.Detach(9), nil)
	j.SetLost(true)
	if b, ok := j.next(before, 1); !ok || b.first != 2 || b.last != 1 {
		t.Errorf("batch %v from %d to %d, want an empty one", ok, b.first, b.last)
	}
	if b, ok := j.next(before, 1); ok {
		t.Errorf("another batch from %d to %d", b.first, b.last)
	}
	checkBatch(t, j, 1, 2, fsm.Detach(9))
}

// Session ends are accepted even when the journal is full.
func TestSessionEndsAreAlwaysAccepted(t *testing.T) {
	j := New("id", 1)
	j.bytes = maxQueuedBytes + 1
	if _, err := j.Append(topicChange(1), nil); err != api.ErrOverloaded {
		t.Errorf("error %v, want ErrOverloaded", err)
	}
	mustAppend(t, j, fsm.CloseSession(1), nil)
	mustAppend(t, j, fsm.Detach(1), nil)
}

// Requesters require format 1 and are stripped in format 0.
func TestRequesterOfEachFormat(t *testing.T) {
	j, o := New("id", 1), &owner{}
	asked := fsm.DeleteTopic("t").AskedBy(fsm.Requester{Address: "10.0.0.9"})
	mustAppend(t, j, fsm.OpenReplica("r1"), o)
	mustAppend(t, j, asked, o)
	mustAppend(t, j, fsm.Detach(300), o)
	checkBatch(t, j, 0, 1, fsm.OpenReplica("r1"), fsm.DeleteTopic("t"), fsm.CloseSession(300))
	j.rewind()
	checkBatch(t, j, 1, 1, fsm.OpenReplica("r1"), asked, fsm.Detach(300))
}
