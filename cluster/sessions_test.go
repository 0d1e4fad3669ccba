package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func TestLastUpdate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		before := time.Now()
		s := session(t, r, 1)
		incarnation := r.Status(t.Context()).Incarnation
		key := fsm.SessionKey{Replica: r.ID(), Incarnation: incarnation, Number: s.Number()}
		first := r.LastUpdate(key)
		if first.Before(before) || first.After(time.Now()) {
			t.Errorf("last update %s, want about %s", first, before)
		}
		eventually.True(t, eventually.Soon, "a later PING", func() error {
			s.Ping()
			if !r.LastUpdate(key).After(first) {
				return errors.New("not later")
			}
			return nil
		})
		for _, other := range []fsm.SessionKey{
			{Replica: "other", Incarnation: incarnation, Number: s.Number()},
			{Replica: r.ID(), Incarnation: incarnation + 1, Number: s.Number()},
			{Replica: r.ID(), Incarnation: incarnation, Number: s.Number() + 1},
		} {
			if got := r.LastUpdate(other); !got.IsZero() {
				t.Errorf("last update of %+v is %s", other, got)
			}
		}
		endSession(s)
		if got := r.LastUpdate(key); !got.IsZero() {
			t.Errorf("last update of a closed session is %s", got)
		}
	})
}

// The journal must be told when the process was paused, because it turns a CloseSession that was
// queued during a pause into a detach.
func TestJournalIsToldOfPauses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		mark := time.Now()
		cfg := testConfig(t)
		cfg.Paused = func(since time.Time) bool { return since.Equal(mark) }
		j := openReady(t, cfg).journal
		if !j.Paused(mark) || j.Paused(mark.Add(1)) {
			t.Errorf("a pause is seen: %v", j.Paused(mark))
		}
	})
}

// A change that is too large for the log must not block the changes of other clients.
func TestOversizedChangeIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		info := nsqd(1)
		info.Hostname = string(make([]byte, journal.MaxChangeBytes+1))
		if _, err := r.OpenSession(info, func() {}); !errors.Is(err, api.ErrTooLarge) {
			t.Errorf("error %v, want ErrTooLarge", err)
		}
		info.Hostname = string(make([]byte, journal.MaxChangeBytes-1024))
		if _, err := r.OpenSession(info, func() {}); err != nil {
			t.Error(err)
		}
		register(t, session(t, r, 2), "topic", "")
		awaitApplied(t, r)
		if !lists(read(t, r), "topic", 2) {
			t.Error("the next change does not arrive")
		}
	})
}
