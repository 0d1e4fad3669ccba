package journal

import "github.com/raftlookupd/raftlookupd/fsm"

// clientShare divides the free space of the journal. One client may have queued 1/64 of it, which is 1 MiB if it is the
// only one. The share shrinks with the free space. So clients that queue as much as they can leave space for others.
const clientShare = 64

// shares holds the bytes that each client has queued. A client is a session, or nil for all HTTP
// requests together. Changes that no client has asked for do not count, such as those of a reopened
// session. The lock of the journal guards shares.
type shares map[*Session]int

// clientOf returns the client in whose share a change counts.
func clientOf(owner Completer) *Session {
	s, _ := owner.(*Session)
	return s
}

// allows reports whether a client may queue more bytes. queued is the number of bytes in the journal.
func (s shares) allows(client *Session, more, queued int) bool {
	return s[client]+more <= (maxQueuedBytes-queued)/clientShare
}

// done removes bytes that are applied from the share of a client.
func (s shares) done(client *Session, bytes int) {
	if s[client] -= bytes; s[client] <= 0 {
		delete(s, client)
	}
}

// AppendForClient queues a change that a client has asked for, and returns its number. owner may be nil. It returns
// ErrOverloaded when the share of the client is used up, and ErrTooLarge, ErrInvalid or ErrClosed of package api.
func (j *Journal) AppendForClient(c fsm.Change, owner Completer) (uint64, error) {
	return j.add(&c, owner, true)
}

// Append queues a change of this replica itself, and returns its number. It returns the errors of AppendForClient.
func (j *Journal) Append(c fsm.Change, owner Completer) (uint64, error) {
	return j.add(&c, owner, false)
}
