package journal

import "time"

// batchDelay is the minimum interval between partial batches. The delay does not apply if a client
// or a read is waiting for the batch. Even the smallest batch costs the cluster about 2 ms of CPU
// time.
const batchDelay = 5 * time.Millisecond

// MaxCommitWait bounds each wait for a commit.
const MaxCommitWait = 10 * time.Second

// batching holds the state that decides when a partial batch is sent. It is guarded by Journal.mu.
type batching struct {
	// last is when the last batch was sent.
	last time.Time
	// urgent is the highest change number that a client or a read is waiting for.
	urgent uint64
	// announce forces the next batch to be sent even if it is empty.
	announce bool
	// commits is the highest recent commit latency. The value decays with each new measurement.
	commits time.Duration
}

// NoteCommit records a commit latency for CommitWait. The value need not be a measurement: it may
// be an initial estimate, or the time after which the Sender gave up waiting for a commit.
func (j *Journal) NoteCommit(took time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.batching.commits = max(min(took, MaxCommitWait), j.batching.commits*7/8)
}

// CommitWait returns how long to wait for a commit. The result is at least minWait. On slow disks
// it is three times the recent commit latency, because a change may queue behind two other batches.
func (j *Journal) CommitWait(minWait time.Duration) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return max(minWait, min(3*j.batching.commits, MaxCommitWait))
}

// Hurry marks the change with this number as urgent. Call Hurry when a client or a read is waiting
// for the change. The Sender sends an urgent change as soon as no batch is in flight.
func (j *Journal) Hurry(number uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.hurry(number)
}

// hurry implements Hurry. The caller must hold j.mu.
func (j *Journal) hurry(number uint64) {
	j.batching.urgent = max(j.batching.urgent, number)
	if number > j.sent {
		j.wake()
	}
}

// minBatch returns how many changes must be waiting before the next batch is sent. The busy
// argument is true if batches are in flight.
func (j *Journal) minBatch(busy bool) int {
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
