package journal

import "github.com/raftlookupd/raftlookupd/fsm"

// clientShare limits each client to a part of the journal's free space, which is about 1 MiB when the
// journal is empty. Shares shrink as the journal fills, so greedy clients always leave room for
// others.
var clientShare = maxQueuedBytes >> 20

// Share counts the bytes that one client has queued. It is guarded by the journal's lock.
type Share struct{ bytes int }

// FromClients returns the number of queued changes that clients requested.
func (j *Journal) FromClients() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.fromClients
}

// maxShare returns how many bytes one client may have queued. The caller must hold j.mu.
func (j *Journal) maxShare() int { return (maxQueuedBytes - j.bytes) / clientShare }

// AppendForClient queues a change that an HTTP client requested, within the share of all HTTP clients.
func (j *Journal) AppendForClient(c fsm.Change, owner Completer) (uint64, error) {
	return j.Add(&c, owner, &j.httpShare)
}

// CheckForClient returns the error that AppendForClient would return now.
func (j *Journal) CheckForClient(c fsm.Change) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.refusal(c.Kind, fsm.AppendChange(nil, &c), &j.httpShare)
}

// Append queues a change that the replica itself makes, and that no client asked for.
func (j *Journal) Append(c fsm.Change, owner Completer) (uint64, error) { return j.Add(&c, owner, nil) }
