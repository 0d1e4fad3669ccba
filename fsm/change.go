package fsm

// Kind identifies what a change does. The numbers are stored in logs and must never be reused.
type Kind uint8

// ClearTombstone, LoseReplica, ExpireReplica, Checkpoint, ExpireOrphans and RaiseFormat are
// commands that the leader proposes directly. All other kinds come from a replica's journal, which
// numbers them.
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

	KindPrune

	// Format 1 adds the kinds from here to KindAskedBy.
	KindDetach
	KindExpireOrphans
	KindRaiseFormat

	// KindAskedBy is not a change. It is a prefix that attaches a Requester to the next change.
	KindAskedBy

	// Format 2 adds KindDrain and KindUndrain.
	KindDrain
	KindUndrain
)

// MaxFormat is the newest entry format that this version supports. Each format adds kinds.
const MaxFormat = 2

// Format returns the format that introduced the kind. An unknown kind makes a replica stop, so a
// kind may be proposed only after the registry has switched to the kind's format (see Head.Format).
// The only exception is RaiseFormat, which is how the registry reaches a format.
func (k Kind) Format() uint64 {
	switch {
	case k >= KindDrain:
		return 2
	case k >= KindDetach:
		return 1
	}
	return 0
}

// Change is one requested change to the registry. Use the constructors below, which leave unused
// fields zero.
type Change struct {
	Kind Kind
	// Active is used by SetActive.
	Active bool
	// Session identifies a session. It is the number that the journal gave to the session's
	// OpenSession change.
	Session uint64
	// Topic may be AllTopics for some kinds.
	Topic   string
	Channel string
	// Name is the replica's name for OpenReplica, and the nsqd's address:http_port for Tombstone,
	// Drain and Undrain.
	Name string
	// Reason is used by Drain.
	Reason string
	// Info is used by OpenSession.
	Info ProducerInfo
	// Replica and Incarnation are used by LoseReplica, ExpireReplica and ExpireOrphans to identify
	// their target. Replica holds an ID, not a name.
	Replica     string
	Incarnation uint64
	// Producer is used by ClearTombstone.
	Producer ProducerKey
	// ID is a tombstone ID for ClearTombstone, a log index for Checkpoint and ExpireOrphans, and a
	// format for RaiseFormat.
	ID uint64
	// Fingerprint is used by Checkpoint. It is the leader's fingerprint at the log index in the ID
	// field.
	Fingerprint Fingerprint
	// By identifies the client that requested the change. The field is optional, and only changes
	// from a journal can have it.
	By Requester
}

// OpenReplica starts a new incarnation of the replica that sends the batch, and orphans the
// sessions of earlier incarnations. OpenReplica must be change number 1 in the replica's journal.
func OpenReplica(name string) Change { return Change{Kind: KindOpenReplica, Name: name} }

// OpenSession starts a session. The number of this change becomes the session's number.
func OpenSession(info ProducerInfo) Change { return Change{Kind: KindOpenSession, Info: info} }

// Register adds a topic to the session's registrations. If channel is not empty, Register adds that
// channel too.
func Register(session uint64, topic, channel string) Change {
	return Change{Kind: KindRegister, Session: session, Topic: topic, Channel: channel}
}

// Unregister removes a channel from the session's registrations, or the whole topic if channel is "".
func Unregister(session uint64, topic, channel string) Change {
	return Change{Kind: KindUnregister, Session: session, Topic: topic, Channel: channel}
}

// SetActive records whether the session's nsqd has sent a command or PING recently.
func SetActive(session uint64, active bool) Change {
	return Change{Kind: KindSetActive, Session: session, Active: active}
}

// Settle records that the session's nsqd has registered all of its topics and channels.
func Settle(session uint64) Change { return Change{Kind: KindSettle, Session: session} }

// CloseSession ends a session and its registrations.
func CloseSession(session uint64) Change { return Change{Kind: KindCloseSession, Session: session} }

// Detach records that a session's connection has ended, possibly because of a replica failure. The
// session becomes an orphan instead of ending. The encoding differs from CloseSession only in the
// kind byte.
func Detach(session uint64) Change { return Change{Kind: KindDetach, Session: session} }

// CreateTopic creates a topic without producers.
func CreateTopic(topic string) Change { return Change{Kind: KindCreateTopic, Topic: topic} }

// DeleteTopic removes a topic, its channels and all registrations of them. AllTopics is allowed.
func DeleteTopic(topic string) Change { return Change{Kind: KindDeleteTopic, Topic: topic} }

// CreateChannel creates a channel without producers. It also creates the topic if necessary.
func CreateChannel(topic, channel string) Change {
	return Change{Kind: KindCreateChannel, Topic: topic, Channel: channel}
}

// DeleteChannel removes a channel and all registrations of it.
func DeleteChannel(topic, channel string) Change {
	return Change{Kind: KindDeleteChannel, Topic: topic, Channel: channel}
}

// Tombstone hides a node's producers from lookups of a topic. node is broadcast_address:http_port,
// and the topic may be AllTopics.
func Tombstone(topic, node string) Change {
	return Change{Kind: KindTombstone, Topic: topic, Name: node}
}

// Drain excludes the nsqds at the given address (broadcast_address:http_port) from State.Publishers
// until Undrain. Lookups still list them. If an nsqd is already drained and reason is empty, the
// existing reason is kept.
func Drain(node, reason string) Change { return Change{Kind: KindDrain, Name: node, Reason: reason} }

// Undrain reverses Drain.
func Undrain(node string) Change { return Change{Kind: KindUndrain, Name: node} }

// ClearTombstone removes the tombstone with the given ID.
func ClearTombstone(topic string, producer ProducerKey, id uint64) Change {
	return Change{Kind: KindClearTombstone, Topic: topic, Producer: producer, ID: id}
}

// Prune removes a topic and its channels. If any session has registered the topic, nothing changes
// and the result is ErrHeld. AllTopics is not allowed.
func Prune(topic string) Change { return Change{Kind: KindPrune, Topic: topic} }

// PruneChannel removes a channel. If any session has registered the channel, nothing changes and
// the result is ErrHeld. With an empty channel name, PruneChannel is the same as Prune.
func PruneChannel(topic, channel string) Change {
	return Change{Kind: KindPrune, Topic: topic, Channel: channel}
}

// These channel names mark a Prune change as a Resync. The first goes with an empty topic, and the
// second is not a valid name, so neither can match a channel.
const (
	resyncAllMarker   = "resync"
	resyncTopicMarker = "#resync"
)

// Resync emits a ResyncRequested event on every replica, which makes the replica register its nsqds
// again for a topic, or for AllTopics. The change does not modify the registry. It is encoded as a
// PruneChannel of a channel that cannot exist, so it needs no new format.
func Resync(topic string) Change {
	if topic == AllTopics {
		return PruneChannel("", resyncAllMarker)
	}
	return PruneChannel(topic, resyncTopicMarker)
}

// LoseReplica records that a replica is unreachable. Its sessions become orphans.
func LoseReplica(id string, incarnation uint64) Change {
	return Change{Kind: KindLoseReplica, Replica: id, Incarnation: incarnation}
}

// ExpireReplica drops a replica's orphans from the given incarnation and from all earlier
// incarnations.
func ExpireReplica(id string, incarnation uint64) Change {
	return Change{Kind: KindExpireReplica, Replica: id, Incarnation: incarnation}
}

// ExpireOrphans drops the orphaned sessions in the group g and no others.
func ExpireOrphans(g OrphanGroup) Change {
	return Change{Kind: KindExpireOrphans, Replica: g.Replica, Incarnation: g.Incarnation, ID: g.Since}
}

// RaiseFormat switches the registry to a newer entry format. The change has no effect unless the
// given format is newer than the active one. The leader may propose the change only when every
// replica supports the format, because a replica without that support would stop at this entry.
func RaiseFormat(format uint64) Change { return Change{Kind: KindRaiseFormat, ID: format} }

// Checkpoint carries the leader's fingerprint at an index. Every replica compares that fingerprint
// with its own at the same index.
func Checkpoint(index uint64, fp Fingerprint) Change {
	return Change{Kind: KindCheckpoint, ID: index, Fingerprint: fp}
}

// format returns the oldest format that can encode the change.
func (c *Change) format() uint64 {
	if c.By != (Requester{}) {
		return max(c.Kind.Format(), KindAskedBy.Format())
	}
	return c.Kind.Format()
}

// numbered reports whether a replica's journal carries changes of this kind.
func (k Kind) numbered() bool {
	switch k {
	case KindPrune, KindDetach, KindAskedBy, KindDrain, KindUndrain:
		return true
	}
	return k >= KindOpenReplica && k <= KindTombstone
}
