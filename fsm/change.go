package fsm

// Kind identifies what a change does. Existing logs have the numbers: never reuse one.
type Kind uint8

// The kinds of changes. ClearTombstone, LoseReplica, ExpireReplica, Checkpoint, ExpireOrphans and
// RaiseFormat are commands of the leader. All others come from the journal of a replica, which numbers them.
const (
	KindOpenReplica Kind = 1 + iota
	KindOpenSession
	KindRegister
	KindUnregister
	KindSetActive
	KindSettle
	KindCloseSession
	KindCreateTopic
	KindDeleteTopic
	KindCreateChannel
	KindDeleteChannel
	KindTombstone

	KindClearTombstone
	KindLoseReplica
	KindExpireReplica
	KindCheckpoint

	KindPrune // of a journal

	KindDetach // of a journal; this and the following kinds are of format 1
	KindExpireOrphans
	KindRaiseFormat

	// KindAskedBy is no change, but precedes the kind of a change that has a requester.
	KindAskedBy

	KindDrain // of a journal; this and the following kind are of format 2
	KindUndrain
)

// MaxFormat is the newest format of log entries that this program knows. Each format has further kinds.
const MaxFormat = 2

// Format returns the first format that has the kind. A program that does not know the kind stops at it. So a kind is
// proposed only when its format is in force (see State.Format); RaiseFormat is the one exception.
func (k Kind) Format() uint64 {
	switch {
	case k >= KindDrain:
		return 2
	case k >= KindDetach:
		return 1
	}
	return 0
}

// Change is one requested change of the registry. Make it with the functions below. Fields that a kind does
// not use stay zero.
type Change struct {
	Kind        Kind
	Active      bool         // SetActive
	Session     uint64       // number of the OpenSession change
	Topic       string       // name, or AllTopics where that is allowed
	Channel     string       // name, or "" for none
	Name        string       // OpenReplica: the replica's name; Tombstone, Drain, Undrain: the node, address:http_port
	Reason      string       // Drain
	Info        ProducerInfo // OpenSession
	Replica     string       // LoseReplica, ExpireReplica, ExpireOrphans: the replica's id
	Incarnation uint64       // LoseReplica, ExpireReplica, ExpireOrphans
	Producer    ProducerKey  // ClearTombstone
	// ClearTombstone: the tombstone's id; Checkpoint, ExpireOrphans: an index; RaiseFormat: the format
	ID          uint64
	Fingerprint Fingerprint // Checkpoint: the registry's fingerprint at that index
	By          Requester   // of any change of a journal
}

// OpenReplica begins a new incarnation of the replica that sends the batch. It must be change number 1 of
// that incarnation. The sessions of earlier incarnations become orphans.
func OpenReplica(name string) Change { return Change{Kind: KindOpenReplica, Name: name} }

// OpenSession begins a session, whose number is the number of this change.
func OpenSession(info ProducerInfo) Change { return Change{Kind: KindOpenSession, Info: info} }

// Register adds a topic to the session's registrations, and a channel of the topic unless channel is "".
func Register(session uint64, topic, channel string) Change {
	return Change{Kind: KindRegister, Session: session, Topic: topic, Channel: channel}
}

// Unregister removes a channel from the session's registrations, or the whole topic if channel is "".
func Unregister(session uint64, topic, channel string) Change {
	return Change{Kind: KindUnregister, Session: session, Topic: topic, Channel: channel}
}

// SetActive records whether the session's nsqd has sent a command or PING lately.
func SetActive(session uint64, active bool) Change {
	return Change{Kind: KindSetActive, Session: session, Active: active}
}

// Settle records that the session's nsqd has registered all of its topics and channels.
func Settle(session uint64) Change { return Change{Kind: KindSettle, Session: session} }

// CloseSession ends a session and its registrations.
func CloseSession(session uint64) Change { return Change{Kind: KindCloseSession, Session: session} }

// Detach records that a session's connection has ended, perhaps because of a replica. The session becomes an orphan
// instead of ending. It is encoded like CloseSession, except for the kind's byte.
func Detach(session uint64) Change { return Change{Kind: KindDetach, Session: session} }

// CreateTopic creates a topic without producers.
func CreateTopic(topic string) Change { return Change{Kind: KindCreateTopic, Topic: topic} }

// DeleteTopic removes a topic, its channels and all registrations of them. AllTopics is allowed.
func DeleteTopic(topic string) Change { return Change{Kind: KindDeleteTopic, Topic: topic} }

// CreateChannel creates a channel, and its topic if that does not exist, without producers.
func CreateChannel(topic, channel string) Change {
	return Change{Kind: KindCreateChannel, Topic: topic, Channel: channel}
}

// DeleteChannel removes a channel and all registrations of it.
func DeleteChannel(topic, channel string) Change {
	return Change{Kind: KindDeleteChannel, Topic: topic, Channel: channel}
}

// Tombstone hides the producers whose broadcast_address:http_port is node from lookups of the topic.
// AllTopics is allowed.
func Tombstone(topic, node string) Change {
	return Change{Kind: KindTombstone, Topic: topic, Name: node}
}

// Drain leaves the nsqds whose broadcast_address:http_port is node out of Publishers, until
// Undrain. Lookups still show them. An empty reason keeps the one that the nsqd was drained for
// before.
func Drain(node, reason string) Change { return Change{Kind: KindDrain, Name: node, Reason: reason} }

// Undrain ends what Drain has begun.
func Undrain(node string) Change { return Change{Kind: KindUndrain, Name: node} }

// ClearTombstone ends the tombstone with that id.
func ClearTombstone(topic string, producer ProducerKey, id uint64) Change {
	return Change{Kind: KindClearTombstone, Topic: topic, Producer: producer, ID: id}
}

// Prune removes a topic and its channels if no session has registered the topic. Otherwise it changes
// nothing, and the result is ErrHeld. AllTopics is not allowed.
func Prune(topic string) Change { return Change{Kind: KindPrune, Topic: topic} }

// PruneChannel removes a channel if no session has registered it. Otherwise the result is ErrHeld.
// With an empty channel it is Prune.
func PruneChannel(topic, channel string) Change {
	return Change{Kind: KindPrune, Topic: topic, Channel: channel}
}

// resyncMarker is the channel of the Prune that Resync returns.
const resyncMarker = "resync"

// Resync asks every replica, through the event ResyncRequested, to register again what its nsqds
// hold. It does not change the registry. It is encoded as a Prune in a topic that cannot exist, so
// releases that do not know it ignore it, and it needs no new format.
func Resync() Change { return PruneChannel("", resyncMarker) }

// LoseReplica records that a replica is unreachable. Its sessions become orphans.
func LoseReplica(id string, incarnation uint64) Change {
	return Change{Kind: KindLoseReplica, Replica: id, Incarnation: incarnation}
}

// ExpireReplica drops the orphans of a replica's incarnation and of its earlier ones.
func ExpireReplica(id string, incarnation uint64) Change {
	return Change{Kind: KindExpireReplica, Replica: id, Incarnation: incarnation}
}

// ExpireOrphans drops the orphans of exactly that group.
func ExpireOrphans(g OrphanGroup) Change {
	return Change{Kind: KindExpireOrphans, Replica: g.Replica, Incarnation: g.Incarnation, ID: g.Since}
}

// RaiseFormat puts a format in force, unless it is in force already, or a newer one is. Every replica must
// know the format before the leader proposes this, because a replica that does not stops at the entry.
func RaiseFormat(format uint64) Change { return Change{Kind: KindRaiseFormat, ID: format} }

// Checkpoint carries the leader's fingerprint at an index. Every replica compares it with its own.
func Checkpoint(index uint64, fp Fingerprint) Change {
	return Change{Kind: KindCheckpoint, ID: index, Fingerprint: fp}
}

// format returns the oldest format that has the change.
func (c *Change) format() uint64 {
	if c.By != (Requester{}) {
		return max(c.Kind.Format(), KindAskedBy.Format())
	}
	return c.Kind.Format()
}

// numbered reports whether a replica's journal carries changes of this kind.
func (k Kind) numbered() bool {
	return k >= KindOpenReplica && k <= KindTombstone || k == KindPrune || k == KindDetach || k == KindAskedBy ||
		k == KindDrain || k == KindUndrain
}
