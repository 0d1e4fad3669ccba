package fsm

// EventKind identifies an effect of an entry that the rest of the program acts on.
type EventKind uint8

// These are the event kinds. Each comment names the Event fields that the kind sets.
const (
	// TombstoneSet reports a new tombstone, in ID, Topic and Producer.
	TombstoneSet EventKind = 1 + iota
	// TombstoneGone reports a removed tombstone, in ID, Topic and Producer.
	TombstoneGone
	// SessionDropped reports, in Session, a session that ended without being closed by its replica.
	SessionDropped
	// ReplicaOpened reports that a replica has started, in Replica and Incarnation.
	ReplicaOpened
	// ReplicaLost reports that a replica was declared unreachable, in Replica and Incarnation.
	ReplicaLost
	// ReplicaFound reports that a lost replica is back, in Replica and Incarnation.
	ReplicaFound
	// Diverged reports that the local fingerprint (Have) differs from the leader's (Want) at the
	// log index in ID.
	Diverged
	// FormatRaised reports the new entry format in ID.
	FormatRaised
	// ResyncRequested sets no fields. See Resync.
	ResyncRequested
)

// Event is one effect of an entry.
type Event struct {
	Kind        EventKind
	ID          uint64
	Topic       string
	Producer    ProducerKey
	Session     SessionKey
	Replica     string
	Incarnation uint64
	Have, Want  Fingerprint
}

func (r *Registry) event(e Event) { r.outcome.Events = append(r.outcome.Events, e) }
