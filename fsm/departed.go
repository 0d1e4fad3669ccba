package fsm

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// retire records that a departed nsqd was stopped on purpose, and reports whether the history
// contains that nsqd. An nsqd has departed if it is no longer in the registry. name is the nsqd's
// broadcast address with its HTTP or TCP port.
//
// retire changes only the history, which the fingerprint does not cover. Fingerprints therefore
// stay equal even if the replicas disagree on whether the history contains the nsqd. Because no
// drain is stored, a new nsqd at the same address does not start out drained.
func (r *Registry) retire(name string) bool {
	for _, kind := range []history.Kind{history.NsqdDisconnected, history.NsqdExpired, history.TopicIdle} {
		records := r.notes.log.Find(history.Filter{Kind: kind, After: r.notes.from})
		// Include the current entry's records, which are not in the history log yet.
		for _, record := range r.notes.entry {
			if record.Kind == kind {
				records = append(records, record)
			}
		}
		for _, record := range slices.Backward(records) {
			named := record.Producer.String() == name || (record.Departure() && record.Node() == name)
			if named && r.producer(ProducerKey(record.Producer)) == nil {
				r.note(history.NsqdDrained, "", "").Producer = record.Producer
				return true
			}
		}
	}
	return false
}

// detailsKind marks an extra history record in a snapshot. The extra record stores the
// history.NsqdDetails of the record before it, packed into the Producer and Time fields. Releases
// that do not know this kind skip the extra record.
const detailsKind history.Kind = 255

// usualDetails returns the details of an nsqd with default settings. Snapshots omit details that
// equal these.
func usualDetails(p history.Producer) history.NsqdDetails {
	return history.NsqdDetails{Hostname: p.Address, HTTPPort: p.Port + 1}
}
