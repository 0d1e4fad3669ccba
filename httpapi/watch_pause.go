package httpapi

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// smallTopic is the size in bytes up to which a topic causes no pause. It holds ten nsqds and twenty
	// channels, even with long names.
	smallTopic = 5 << 10
	// largeTopic is the size from which a topic causes the longest pause.
	largeTopic = 8 << 10
	maxPause   = time.Second
	// fewProducers is the number of producers up to which a change to them ends a pause. Their rollout
	// causes few events, and an ephemeral channel misses an nsqd's messages until its consumer connects.
	fewProducers = 30
)

// streamPause holds a stream's next update back after an update with large topics. Each event repeats
// all of a topic's channels and producers, so a rollout of hundreds of either would otherwise send the
// whole topic to every reader many times a second. The zero value holds nothing back.
type streamPause struct {
	// topics holds the large topics, and length is the pause that the largest of them causes.
	topics []string
	length time.Duration
	// seen is the last state that was examined for urgent changes. The stream must drop it when the
	// pause ends, or idle streams would keep old states in memory.
	seen *fsm.State
	end  <-chan time.Time
}

// pauseAfter returns the length of the pause after a topic of the given size.
func pauseAfter(size int) time.Duration {
	excess := min(max(size, smallTopic), largeTopic) - smallTopic
	return maxPause * time.Duration(excess) / (largeTopic - smallTopic)
}

// add records that a topic of the given size is being sent.
func (p *streamPause) add(name string, size int) {
	if length := pauseAfter(size); length > 0 {
		p.topics, p.length = append(p.topics, name), max(p.length, length)
	}
}

// begin starts the pause after an update that has ended at the given state, if it had a large topic.
func (p *streamPause) begin(state *fsm.State) {
	if len(p.topics) > 0 {
		p.seen, p.end = state, time.After(p.length)
	}
}

// holdsBack reports whether the changes since the last update must wait.
func (p *streamPause) holdsBack(changes *fsm.Watcher) bool {
	if p.seen == nil {
		return false
	}
	previous := p.seen
	p.seen = changes.State()
	return !slices.ContainsFunc(p.topics, func(name string) bool { return hasUrgentChange(name, previous, p.seen) })
}

// hasUrgentChange reports whether a topic was deleted, its few producers have changed, or it has lost
// a producer that is still connected, as after a tombstone. A consumer that has not heard of a deletion
// or a tombstone can reconnect, which recreates the topic.
func hasUrgentChange(name string, previous, newest *fsm.State) bool {
	if key := (fsm.WatchKey{Topic: name}); previous.Modified(key) == newest.Modified(key) {
		return false
	}
	diff, exists := newest.DiffProducers(previous, name)
	switch {
	case !exists:
		return true
	case diff.Before <= fewProducers:
		return diff.Changed
	}
	return slices.ContainsFunc(diff.Unlisted, newest.IsActive)
}
