package journal

import "github.com/raftlookupd/raftlookupd/fsm"

// Pending returns all queued changes starting at the given number, encoded as entries for a local,
// unreplicated registry. The second result is false if some of those changes have already been
// applied and left the journal.
func (j *Journal) Pending(from uint64) (entries [][]byte, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if from < j.first {
		return nil, false
	}
	j.detachLate()
	for rest := j.queue[min(int(from-j.first), len(j.queue)):]; len(rest) > 0; {
		n, changes := 0, []byte(nil)
		for ; n < min(len(rest), MaxBatchChanges) &&
			(n == 0 || len(changes)+len(rest[n].change) <= MaxBatchBytes); n++ {
			changes = append(changes, rest[n].change...)
		}
		h := fsm.Header{Replica: j.id, Incarnation: j.incarnation, First: from}
		entries = append(entries, h.AppendEntry(nil, n, changes))
		from, rest = from+uint64(n), rest[n:]
	}
	return entries, true
}

// Newest returns the number of the most recently queued change, whether or not it has been applied.
func (j *Journal) Newest() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.first + uint64(len(j.queue)) - 1
}
