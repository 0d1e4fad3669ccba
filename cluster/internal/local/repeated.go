package local

import (
	"errors"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// deletionKept is how long to remember a deletion made through another replica.
	deletionKept = 10 * time.Second
	// maxDeletions bounds the remembered deletions. Each takes at most 200 bytes.
	maxDeletions = 4096
)

// deletions remembers the recent deletions made through other replicas.
//
// To delete a channel, nsqadmin asks each lookupd in turn and expects every one to have the
// channel. With a shared registry the first request deletes it everywhere, so the later requests
// must not fail with "channel not found".
type deletions struct {
	mu sync.Mutex
	// recent becomes a ring buffer once it holds maxDeletions elements.
	recent []deletion
	// next is the position in the ring buffer to overwrite next.
	next int
}

// deletion pairs a deleted topic or channel with the time when this replica applied the deletion.
type deletion struct {
	fsm.Deletion
	at time.Time
}

// observe records the deletions in an applied entry, unless the entry came from this replica. ownID
// is this replica's ID.
func (d *deletions) observe(o *fsm.Outcome, ownID string, now time.Time) {
	if len(o.Deleted) == 0 || o.Replica == ownID {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range o.Deleted {
		if len(d.recent) < maxDeletions {
			d.recent = append(d.recent, deletion{one, now})
			continue
		}
		d.recent[d.next] = deletion{one, now}
		d.next = (d.next + 1) % maxDeletions
	}
}

// ignoreRepeated returns nil if the change tried to delete a channel that was just deleted through
// another replica. In all other cases it returns err, the result of the change.
func (d *deletions) ignoreRepeated(err error, c fsm.Change, now time.Time) error {
	if errors.Is(err, fsm.ErrChannelNotFound) && d.includes(c.Topic, c.Channel, now) {
		return nil
	}
	return err
}

// includes reports whether the channel or its topic was deleted through another replica recently,
// that is, no more than deletionKept ago.
func (d *deletions) includes(topic, channel string, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range d.recent {
		if now.Sub(one.at) < deletionKept && (one.Topic == topic || one.Topic == fsm.AllTopics) &&
			(one.Channel == channel || one.Channel == "") {
			return true
		}
	}
	return false
}
