package local

import (
	"cmp"
	"slices"
	"time"
)

// timeSample records that the changes up to a number had been queued by a certain time.
type timeSample struct {
	newest  uint64
	takenAt time.Time
}

// SampleTime records the current time for the changes that have been queued since the last call. Calling it
// periodically tells Hold roughly when a name was registered, without a clock read for each change.
func (ss *Sessions) SampleTime() {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	applied := ss.journal.Applied.Load()
	ss.samples = ss.samples[ss.sampleOf(applied+1):]
	if newest := ss.journal.Newest(); newest > applied && ss.sampleOf(newest) == len(ss.samples) {
		ss.samples = append(ss.samples, timeSample{newest, time.Now()})
	}
}

// queuedBy returns the earliest time by which a change is known to have been queued. The caller must hold ss.mu.
func (ss *Sessions) queuedBy(number uint64) time.Time {
	if i := ss.sampleOf(number); i < len(ss.samples) {
		return ss.samples[i].takenAt
	}
	return time.Now()
}

// sampleOf returns the position of the first sample that covers a change, or len(ss.samples). The caller must
// hold ss.mu.
func (ss *Sessions) sampleOf(number uint64) int {
	i, _ := slices.BinarySearchFunc(ss.samples, number, func(s timeSample, number uint64) int {
		return cmp.Compare(s.newest, number)
	})
	return i
}
