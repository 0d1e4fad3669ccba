package api

// ChannelStatesPath is the route that serves ChannelStates.
const ChannelStatesPath = "/cluster/channels"

// A request that creates channels may have one of these headers. Without either, it declares only a channel that the
// registry neither has nor remembers deleting.
const (
	// CopyHeader makes the request declare nothing. A channel from another registry may belong on one host, or have
	// been deleted on the nsqds.
	CopyHeader = "X-Raftlookup-Copy"
	// DeclareHeader makes the request declare its channels, even those that the registry has or has deleted.
	DeclareHeader = "X-Raftlookup-Declare"
)

// ChannelStates says which channels are declared.
type ChannelStates struct {
	Channels []ChannelState `json:"channels"` // sorted by topic and name
}

// Declaration says whether every nsqd of a topic is owed a channel.
type Declaration string

// These are the values of Declaration.
const (
	Undeclared Declaration = "undeclared"
	Declared   Declaration = "declared"
	Suspended  Declaration = "suspended" // declared, but an nsqd has deleted the channel since
)

// ChannelState describes a registered channel.
type ChannelState struct {
	RegistryName
	// Declaration is declared, undeclared, or suspended if an nsqd has deleted the declared channel.
	Declaration Declaration `json:"declaration"`
	// Nsqds is the number of nsqds that have the channel.
	Nsqds int `json:"nsqds"`
	// DroppedBy names up to eight nsqds that have deleted the channel, as broadcast_address:tcp_port.
	DroppedBy []string `json:"dropped_by"`
	// DroppedByMore reports that further nsqds have deleted it.
	DroppedByMore bool `json:"dropped_by_more"`
	// Shared reports that the channel is durable, and that no nsqd of its topic lacks it or has deleted it.
	Shared bool `json:"shared"`
	// Abandoned reports that an nsqd has deleted the channel, and that none has it.
	Abandoned bool `json:"abandoned"`
}
