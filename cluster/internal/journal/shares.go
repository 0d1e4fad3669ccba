package journal

import "github.com/raftlookupd/raftlookupd/fsm"

// clientShare limits each client to 1/64 of the journal's free space, which is about 1 MiB when the
// journal is empty. Shares shrink as the journal fills, so greedy clients always leave room for
// others.
const clientShare = 64

// shares holds the number of bytes that each client has queued. A client is a session, and the nil
// key stands for all HTTP requests. Changes that no client requested, such as those of a reopened
// session, are not counted. It is guarded by Journal.mu.
type shares map[*Session]int

// clientOf returns the client that a change is counted against.
func clientOf(owner Completer) *Session {
	s, _ := owner.(*Session)
	return s
}

// allows reports whether a client's share has room for a change of size more. queued is the total
// size of the journal. Both are in bytes.
func (s shares) allows(client *Session, more, queued int) bool {
	return s[client]+more <= (maxQueuedBytes-queued)/clientShare
}

// done subtracts applied bytes from a client's share.
func (s shares) done(client *Session, bytes int) {
	if s[client] -= bytes; s[client] <= 0 {
		delete(s, client)
	}
}

// AppendForClient queues a change that a client requested and returns its number. owner may be nil.
// The error is api.ErrOverloaded if the client's share is exhausted, or api.ErrTooLarge,
// api.ErrInvalid or api.ErrClosed.
func (j *Journal) AppendForClient(c fsm.Change, owner Completer) (uint64, error) {
	return j.add(&c, owner, true)
}

// Append is like AppendForClient for a change that the replica makes on its own behalf, which is
// not counted against any share.
func (j *Journal) Append(c fsm.Change, owner Completer) (uint64, error) {
	return j.add(&c, owner, false)
}
