package journal

import (
	"iter"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Queued is a change that has not been applied yet.
type Queued struct {
	Number  uint64
	Kind    fsm.Kind
	Owner   Completer
	encoded []byte
}

// Change decodes the change. Unless it ends a session, that may be done after the journal is unlocked.
func (q Queued) Change() (c fsm.Change) {
	_ = fsm.DecodeChange(q.encoded, &c) // Add has checked the change.
	return c
}

// Queued yields, in order, those of the newest limit changes that may affect a topic and have not been
// withdrawn. An empty topic stands for all topics. The journal is locked during the loop.
func (j *Journal) Queued(topic string, limit int) iter.Seq[Queued] {
	return func(yield func(Queued) bool) {
		wanted := hashOf(topic)
		j.mu.Lock()
		defer j.mu.Unlock()
		for i := max(0, len(j.queue)-limit); i < len(j.queue); i++ {
			q := &j.queue[i]
			if !q.withdrawn && (topic == "" || q.topic == wanted || q.topic == anyTopic) &&
				!yield(Queued{j.first + uint64(i), fsm.Kind(q.change[0]), q.owner, q.change}) {
				return
			}
		}
	}
}
