package local

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// unreachableAfter is how long an nsqd's machine may send nothing before its session is reported as unreachable. That
// is three keepalive probes, to which the kernel responds even if the nsqd is paused.
const unreachableAfter = 50 * time.Second

// WatchMachine gives the session a function that returns for how long the nsqd's machine has sent nothing on the
// connection, not even an acknowledgment. The function must not block.
func (s *Session) WatchMachine(silence func() time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machineSilence = silence
}

// checkMachine updates s.unreachableSince, and reports whether that has changed. It costs nothing while PINGs arrive.
// The caller must hold s.mu.
func (s *Session) checkMachine() (changed bool) {
	var silence time.Duration
	if s.machineSilence != nil && s.silence >= unreachableAfter {
		silence = s.machineSilence()
	}
	isUnreachable, wasUnreachable := silence >= unreachableAfter, s.unreachableSince != 0
	if isUnreachable == wasUnreachable {
		return false
	}
	s.unreachableSince = 0
	if isUnreachable {
		//nolint:forbidigo // Doctor shows this time to operators.
		s.unreachableSince = time.Now().Add(-silence).UnixMilli()
	}
	return true
}

// activity returns the change that tells a registry whether the session is active and reachable. The caller must hold
// s.mu.
func (s *Session) activity() fsm.Change {
	return fsm.SetActive(0, s.active).UnreachableSince(s.unreachableSince)
}
