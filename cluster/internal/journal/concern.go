package journal

import (
	"hash/maphash"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// concern tells which topics a change may list or unlist an nsqd in: any, none, or those whose name has this hash.
type concern uint32

const (
	anyTopic concern = iota
	noTopic
	firstHash
)

var hashSeed = maphash.MakeSeed()

// concernOf returns the concern of a change of a session. IDENTIFY lists the nsqd in no topic.
func concernOf(c *fsm.Change) concern {
	switch c.Kind {
	case fsm.KindRegister, fsm.KindUnregister:
		return hashOf(c.Topic)
	case fsm.KindOpenSession:
		return noTopic
	}
	return anyTopic
}

func hashOf(topic string) concern { return max(firstHash, concern(maphash.String(hashSeed, topic))) }

// searched is how many changes AckedFor looks at. There are more only while nothing is committed.
const searched = 4 * MaxUnapplied

// AckedFor returns the greatest number that a read of a topic must include, because a client was
// answered OK for that change. With "" it counts the changes of all topics. It returns 0 or an
// applied number if the read need not wait.
func (j *Journal) AckedFor(topic string) uint64 {
	acked := j.Acked.Load()
	if topic == "" || acked <= j.Applied.Load() {
		return acked
	}
	wanted := hashOf(topic)
	j.mu.Lock()
	defer j.mu.Unlock()
	n := min(int(max(acked+1, j.first)-j.first), len(j.queue))
	if n > searched {
		return acked
	}
	for i := n - 1; i >= 0; i-- {
		if t := j.queue[i].topic; t == wanted || t == anyTopic {
			return j.first + uint64(i)
		}
	}
	return 0
}
