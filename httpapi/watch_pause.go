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
	until  time.Time
	topics []sentTopic
}

// sentTopic is a large topic as the client knows it.
type sentTopic struct {
	name string
	// producers is kept only if hasFewProducers is set.
	producers       []fsm.ProducerInfo
	hasFewProducers bool
}

// pauseAfter returns the length of the pause after a topic of the given size.
func pauseAfter(size int) time.Duration {
	excess := min(max(size, smallTopic), largeTopic) - smallTopic
	return maxPause * time.Duration(excess) / (largeTopic - smallTopic)
}

// add records that a topic of the given size is being sent.
func (p *streamPause) add(state *fsm.State, name string, size int) {
	length := pauseAfter(size)
	if length == 0 {
		return
	}
	if until := time.Now().Add(length); until.After(p.until) {
		p.until = until
	}
	sent := sentTopic{name: name}
	if topic, _ := state.LookupResult(name); len(topic.Producers) <= fewProducers {
		sent.producers, sent.hasFewProducers = topic.Producers, true
	}
	p.topics = append(p.topics, sent)
}

// remaining returns how much longer the changes wait, or 0 if they are due.
func (p *streamPause) remaining(changes *fsm.Watcher) time.Duration {
	rest := time.Until(p.until)
	if rest <= 0 {
		return 0
	}
	state := changes.State()
	if slices.ContainsFunc(p.topics, func(t sentTopic) bool { return t.hasUrgentChange(state) }) {
		return 0
	}
	return rest
}

// hasUrgentChange reports whether the topic's few producers have changed, or the topic was deleted. A
// consumer that has not heard of a deletion can reconnect, which recreates the topic.
func (t sentTopic) hasUrgentChange(state *fsm.State) bool {
	if !t.hasFewProducers {
		_, exists := state.Lookup(t.name)
		return !exists
	}
	topic, exists := state.LookupResult(t.name)
	return !exists || !slices.Equal(topic.Producers, t.producers)
}
