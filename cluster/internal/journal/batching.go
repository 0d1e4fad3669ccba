package journal

import "time"

// batchDelay is the shortest time between two batches that are not full, and that no client or read waits for. A batch
// costs the cluster about 2 ms of processor time, however small it is.
const batchDelay = 5 * time.Millisecond

// MaxCommitWait bounds each wait for a commit.
const MaxCommitWait = 10 * time.Second

// batching has what decides when a batch that is not full is sent. The lock of the journal guards it.
type batching struct {
	last     time.Time     // when the last batch was sent
	urgent   uint64        // greatest number that a client or a reader waits for
	announce bool          // send a batch even if it is empty
	commits  time.Duration // how long the commit of a batch takes lately
}

// NoteCommit records how long a batch took to commit. The time may also be an estimate before the
// first batch, or how long the Sender has waited in vain.
func (j *Journal) NoteCommit(took time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.batching.commits = max(min(took, MaxCommitWait), j.batching.commits*7/8)
}

// CommitWait returns how long to wait for a commit. least is enough with fast disks. With slow ones
// a change may have to wait for two other batches before its own.
func (j *Journal) CommitWait(least time.Duration) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return max(least, min(3*j.batching.commits, MaxCommitWait))
}

// Hurry makes the Sender send the change with this number as soon as no batch is in flight. A client or a read waits
// for it.
func (j *Journal) Hurry(number uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.hurry(number)
}

// hurry is Hurry for a caller that holds the lock.
func (j *Journal) hurry(number uint64) {
	j.batching.urgent = max(j.batching.urgent, number)
	if number > j.sent {
		j.wake()
	}
}

// least returns the number of changes that the next batch needs now. busy says that others are in flight.
func (j *Journal) least(busy bool) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	left := batchDelay - time.Since(j.batching.last)
	switch {
	case busy:
		return MaxBatchChanges
	case left <= 0 || j.batching.urgent > j.sent || j.sent == j.first+uint64(len(j.queue))-1:
		return 1
	}
	time.AfterFunc(left, j.wake)
	return MaxBatchChanges
}
