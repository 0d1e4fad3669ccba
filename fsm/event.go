package fsm

// EventKind identifies an effect of an entry that the rest of the program acts on.
type EventKind uint8

// Event kinds. The comments list the Event fields that each kind sets.
const (
	TombstoneSet    EventKind = 1 + iota // ID, Topic, Producer
	TombstoneGone                        // ID, Topic, Producer
	SessionDropped                       // Session, which its replica did not close
	ReplicaOpened                        // Replica, Incarnation
	ReplicaLost                          // Replica, Incarnation
	ReplicaFound                         // Replica, Incarnation
	Diverged                             // ID (an index), Have (local fingerprint), Want (the leader's)
	FormatRaised                         // ID (the new format)
	ResyncRequested                      // no fields; see Resync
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
