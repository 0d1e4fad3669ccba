package journal

import (
	"errors"
	"fmt"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Greedy clients leave room in the journal for a client that has queued little.
func TestGreedyClientsLeaveRoomForOthers(t *testing.T) {
	for _, greedy := range []int{1, 10, 2000} {
		t.Run(fmt.Sprint(greedy), func(t *testing.T) {
			j := New("id", 1)
			modest := &Session{}
			for n := range greedy {
				s := &Session{}
				if n == 0 {
					s = nil // nil stands for HTTP requests.
				}
				for {
					var owner Completer = s
					if s == nil {
						owner = httpRequest{}
					}
					_, err := j.AppendForClient(fsm.OpenSession(largeNsqd(n)), owner)
					if errors.Is(err, api.ErrOverloaded) {
						break
					}
					if err != nil || j.bytes > 2*maxQueuedBytes {
						t.Fatalf("%d bytes are queued, error %v", j.bytes, err)
					}
				}
			}
			if most := 2 * maxQueuedBytes / clientShare; greedy == 1 && j.bytes > most {
				t.Errorf("one client has queued %d bytes, want %d at most", j.bytes, most)
			}
			for n := range 300 { // more than a register window
				if _, err := j.AppendForClient(topicChange(n), modest); err != nil {
					t.Fatalf("change %d of a client that has queued little: %v, with %d bytes queued", n, err, j.bytes)
				}
			}
			j.Observe(uint64(len(j.queue)), ok)
			if j.httpBytes != 0 || modest.queuedBytes != 0 || j.bytes != 0 {
				t.Errorf("%d bytes are left, %d of HTTP requests and %d of a session",
					j.bytes, j.httpBytes, modest.queuedBytes)
			}
		})
	}
}

// The changes that reopen a session do not count against its client's share.
func TestReopeningUsesUpNoShare(t *testing.T) {
	s, j := loneSession(t, testConfig(), func() { t.Error("evicted") })
	for n := range 40_000 {
		s.names.add(fmt.Sprintf("topic-with-a-name-of-a-usual-length-%d", n), "")
	}
	s.reopen(1)
	if j.bytes < maxQueuedBytes/clientShare {
		t.Fatalf("only %d bytes are queued", j.bytes)
	}
	if _, err := s.append(new(fsm.Register(0, "another", ""))); err != nil {
		t.Error(err)
	}
}
