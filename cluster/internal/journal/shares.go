package journal

import "github.com/raftlookupd/raftlookupd/fsm"

// clientShare limits each client to a part of the journal's free space, which is about 1 MiB when the
// journal is empty. Shares shrink as the journal fills, so greedy clients always leave room for
// others.
var clientShare = maxQueuedBytes >> 20

// shareOf returns the counter of queued bytes for the client that requested a change. Each session
// is one client, and all HTTP requests together count as one more. Changes that no client
// requested, such as those of a reopened session, are not counted. The caller must hold j.mu.
func (j *Journal) shareOf(owner Completer) *int {
	if s, ok := owner.(*Session); ok {
		return &s.queuedBytes
	}
	return &j.httpBytes
}

// maxShare returns how many bytes one client may have queued. The caller must hold j.mu.
func (j *Journal) maxShare() int { return (maxQueuedBytes - j.bytes) / clientShare }

// AppendForClient queues a change that a client requested and returns its number. The owner may be
// nil. The error is api.ErrOverloaded if the client's share is exhausted. The other possible errors
// are api.ErrTooLarge, api.ErrInvalid and api.ErrClosed.
func (j *Journal) AppendForClient(c fsm.Change, owner Completer) (uint64, error) {
	return j.add(&c, owner, true)
}

// Append queues a change that the replica makes on its own behalf. It works like AppendForClient,
// except that the change is not counted against any share.
func (j *Journal) Append(c fsm.Change, owner Completer) (uint64, error) {
	return j.add(&c, owner, false)
}
