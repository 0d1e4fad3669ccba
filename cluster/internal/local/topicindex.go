package local

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// topicIndex finds the sessions that may have a topic, so that a deletion need not visit all. It is keyed by a
// hash, which costs no memory for each name. A nil index records nothing.
type topicIndex [4096]indexBucket

// indexBucket counts, by session, the topics with one hash. Its lock comes after Session.mu.
type indexBucket struct {
	mu     sync.Mutex
	topics map[*Session]int32
}

func (x *topicIndex) bucketOf(topic string) *indexBucket {
	return &x[maphash.String(hashSeed, topic)%uint64(len(x))]
}

// count records that a session has gained a topic, or lost it if change is -1.
func (x *topicIndex) count(s *Session, topic string, change int) {
	if x == nil || change == 0 {
		return
	}
	b := x.bucketOf(topic)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.topics == nil {
		b.topics = make(map[*Session]int32)
	}
	if b.topics[s] += int32(change); b.topics[s] <= 0 {
		delete(b.topics, s)
	}
}

// affectedBy returns the sessions that may have a name that a deletion covers. That includes those whose end is
// still queued, because Mirror passes their names on.
func (ss *Sessions) affectedBy(d fsm.Deletion) []*Session {
	if d.Topic == fsm.AllTopics {
		return append(ss.All(), ss.ended()...)
	}
	b := ss.index.bucketOf(d.Topic)
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.topics))
}

// retire frees what a session has reserved, once its end has been applied. The caller must hold s.mu.
func (s *Session) retire() {
	if !s.closed || s.unapplied > 0 {
		return
	}
	s.releaseInfo()
	if s.sessions.index != nil {
		for topic := range s.names.all() {
			s.sessions.index.count(s, topic, -1)
		}
	}
}
