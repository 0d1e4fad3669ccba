package history

import (
	"fmt"
	"slices"
)

// Kind says what has happened. The numbers are part of the format of snapshots: never reuse one.
type Kind uint8

// The kinds of records. docs/reference/http.md explains each of them.
const (
	TopicCreated Kind = 1 + iota
	TopicDeleted
	ChannelCreated
	ChannelDeleted
	Tombstoned
	Unregistered // by an nsqd that no longer has the topic or the channel
	NsqdConnected
	NsqdDisconnected // it has closed its connection
	NsqdCut          // its connection has ended, perhaps because of a replica; it stays listed for the grace
	NsqdExpired      // it did not come back within the grace
	NsqdSilent       // it has sent no PING for too long
	NsqdHeard        // it has sent one again
	ReplicaStarted
	ReplicaLost
	ReplicaBack
	NsqdDrained   // it gets no new messages
	NsqdUndrained // it gets them again
	TopicIdle     // the last nsqd of a topic with channels is gone
)

// names are the names of the kinds by number. 0 is that of a newer version.
var names = [...]string{"unknown", "topic_created", "topic_deleted", "channel_created",
	"channel_deleted", "tombstoned", "unregistered",
	"nsqd_connected", "nsqd_disconnected", "nsqd_cut", "nsqd_expired", "nsqd_silent", "nsqd_heard",
	"replica_started", "replica_lost", "replica_back", "nsqd_drained", "nsqd_undrained", "topic_idle"}

// Kinds returns the names of all kinds, in the order of their numbers.
func Kinds() []string { return slices.Clone(names[1:]) }

// ParseKind returns the kind with that name, or false if there is none.
func ParseKind(name string) (Kind, bool) {
	i := slices.Index(names[1:], name)
	return Kind(i + 1), i >= 0
}

// String returns the name of the kind.
func (k Kind) String() string {
	if int(k) < len(names) {
		return names[k]
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

func (k Kind) known() bool { return k > 0 && int(k) < len(names) }

// UnmarshalText implements encoding.TextUnmarshaler. A kind of a newer version becomes 0.
func (k *Kind) UnmarshalText(name []byte) error {
	*k, _ = ParseKind(string(name))
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (k Kind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }
