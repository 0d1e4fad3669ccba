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
			modest := &Share{}
			for n := range greedy {
				share := &Share{}
				if n == 0 {
					share = &j.httpShare
				}
				for {
					_, err := j.Add(new(fsm.OpenSession(largeNsqd(n))), nil, share)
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
				if _, err := j.Add(new(topicChange(n)), nil, modest); err != nil {
					t.Fatalf("change %d of a client that has queued little: %v, with %d bytes queued", n, err, j.bytes)
				}
			}
			j.Observe(uint64(len(j.queue)), ok)
			if j.httpShare.bytes != 0 || modest.bytes != 0 || j.bytes != 0 {
				t.Errorf("%d bytes are left, %d of HTTP requests and %d of a session",
					j.bytes, j.httpShare.bytes, modest.bytes)
			}
		})
	}
}
