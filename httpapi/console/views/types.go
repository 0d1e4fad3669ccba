package views

import (
	"time"

	"github.com/raftlookupd/raftlookupd/httpapi/console/sampler"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// Views holds the data of the requested view. The other fields are nil.
type Views struct {
	Dashboard *Dashboard   `json:"dashboard,omitempty"`
	TopicList *TopicList   `json:"topic_list,omitempty"`
	Topic     *TopicDetail `json:"topic,omitempty"`
	NsqdList  *NsqdList    `json:"nsqd_list,omitempty"`
	Nsqd      *NsqdDetail  `json:"nsqd,omitempty"`
	History   *Page[Event] `json:"history,omitempty"`
	Search    *Results     `json:"search,omitempty"`
}

// Page is one page of a list.
type Page[T any] struct {
	// Found is the length of the whole list.
	Found int `json:"found"`
	// From is the position of the first row in the list.
	From int `json:"from"`
	// Size is the maximum number of rows on a page.
	Size int `json:"size"`
	Rows []T `json:"rows"`
}

// Dashboard holds what the overview shows in addition to the cluster status.
type Dashboard struct {
	Activity sampler.Activity `json:"activity"`
	Topics   TopicCounts      `json:"topics"`
	Nsqds    NsqdCounts       `json:"nsqds"`
	// Sessions counts the connections of nsqds to each replica, by replica ID.
	Sessions map[string]int `json:"sessions"`
	// Events lists the most recent groups of events, newest first.
	Events []EventGroup `json:"events"`
}

// Event is a history record. An nsqd can cause records on several replicas at the same time, for
// example by connecting. Such records are merged into one Event, which is based on the newest
// record.
type Event struct {
	history.Record
	// Replicas names the replicas of all merged records, sorted.
	Replicas []string `json:"replicas"`
}

// EventGroup summarizes events of one kind that have the same cause and followed each other closely.
type EventGroup struct {
	// Since is the time of the oldest event.
	Since time.Time `json:"since"`
	// Count is the number of distinct topics, channels, nsqds or replicas that were affected.
	Count int `json:"count"`
	// More reports that Count may be too low, because the history has evicted older events.
	More bool `json:"more"`
	// Examples holds the events for up to three of the affected items, newest first.
	Examples []Event `json:"examples"`
	// Replicas names the replicas of all events, sorted.
	Replicas []string `json:"replicas"`
}

// TopicList is the list of topics.
type TopicList struct {
	Counts TopicCounts `json:"counts"`
	Topics Page[Topic] `json:"topics"`
}

// TopicCounts holds the number of topics that each filter selects.
type TopicCounts struct {
	// All does not include deleted topics.
	All        int `json:"all"`
	Idle       int `json:"idle"`
	Tombstoned int `json:"tombstoned"`
	Deleted    int `json:"deleted"`
	// MoreDeleted reports that the history has evicted older deletions.
	MoreDeleted bool `json:"more_deleted"`
}

// Topic summarizes a topic, which may have been deleted.
type Topic struct {
	Name     string `json:"name"`
	Channels Names  `json:"channels"`
	// Listed is the number of nsqds that /lookup returns.
	Listed int `json:"listed"`
	// Tombstoned is the number of nsqds that a tombstone hides.
	Tombstoned int `json:"tombstoned"`
	// Deleted is the event that deleted the topic. It is set only if the topic no longer exists.
	Deleted *Event `json:"deleted,omitempty"`
}

// Names is the beginning of a sorted list of names.
type Names struct {
	Count int      `json:"count"`
	First []string `json:"first"`
}

// TopicDetail describes one topic, which need not exist.
type TopicDetail struct {
	Name   string `json:"name"`
	Exists bool   `json:"exists"`
	// Deleted is the event that deleted the topic. It is set only if the topic no longer exists.
	Deleted *Event `json:"deleted,omitempty"`
	// Similar lists existing topics with nearly the same name, if this topic does not exist.
	Similar  []string      `json:"similar"`
	Channels Page[Channel] `json:"channels"`
	// Nsqds lists the nsqds that hold the topic or are known to have held it. If the request has a
	// search text, any matching nsqd is listed, even one that never held the topic.
	Nsqds   Registrations `json:"nsqds"`
	History Page[Event]   `json:"history"`
}

// Channel is a channel, which may have been deleted.
type Channel struct {
	Topic string `json:"topic"`
	Name  string `json:"name"`
	// Nsqds is the number of nsqds that hold the channel.
	Nsqds int `json:"nsqds"`
	// Declaration, DroppedBy and DroppedByMore are as in api.ChannelState. A deleted channel has none of them.
	Declaration   api.Declaration `json:"declaration,omitempty"`
	DroppedBy     []string        `json:"dropped_by,omitempty"`
	DroppedByMore bool            `json:"dropped_by_more,omitempty"`
	// Deleted is the event that deleted the channel or its topic. It is set only if the channel no
	// longer exists.
	Deleted *Event `json:"deleted,omitempty"`
}

// Registrations lists the nsqds of a topic, or the topics of an nsqd.
type Registrations struct {
	Page[Registration]
	// Listed and Missing count the registrations that /lookup does and does not return, regardless
	// of the search and the filter.
	Listed  int `json:"listed"`
	Missing int `json:"missing"`
	// Lacking likewise counts the registrations in which the nsqd lacks a channel of the topic.
	Lacking int `json:"lacking"`
}

// Registration explains why /lookup does or does not return an nsqd for a topic.
type Registration struct {
	Topic string `json:"topic"`
	// Nsqd is broadcast_address:tcp_port.
	Nsqd   string `json:"nsqd"`
	Listed bool   `json:"listed"`
	Reason Reason `json:"reason"`
	// Cause is the event that led to the Reason field's value, if the history still contains that
	// event.
	Cause *Event `json:"cause,omitempty"`
	// Expires is when the tombstone expires, if there is one.
	Expires time.Time `json:"expires,omitzero"`
	// Drained is true if /publishers omits the nsqd. Draining does not affect /lookup.
	Drained  bool  `json:"drained"`
	Channels Names `json:"channels"`
	// Lacks holds the registered channels that the nsqd does not have, except ephemeral ones.
	Lacks Names `json:"lacks"`
}

// Reason is why /lookup does or does not return an nsqd for a topic.
type Reason string

// These are the possible reasons. /lookup returns the nsqd only for the first two.
const (
	ReasonRegistered Reason = "registered" // the nsqd is connected and holds the topic
	// the nsqd is disconnected but in its grace period
	ReasonInterrupted Reason = "interrupted"
	// a tombstone hides the nsqd
	ReasonTombstoned Reason = "tombstoned"
	// the nsqd has stopped sending PINGs
	ReasonInactive Reason = "inactive"
	// the nsqd has disconnected
	ReasonGone         Reason = "gone"
	ReasonDeleted      Reason = "deleted"      // the topic was deleted after the nsqd registered it
	ReasonUnregistered Reason = "unregistered" // the nsqd unregistered the topic
	// the nsqd has not registered the topic since connecting
	ReasonNotRegistered Reason = "not_registered"
)

// NsqdList is the list of nsqds.
type NsqdList struct {
	Counts NsqdCounts `json:"counts"`
	Nsqds  Page[Nsqd] `json:"nsqds"`
}

// NsqdCounts holds the number of nsqds that each filter selects.
type NsqdCounts struct {
	// All includes the nsqds that are gone.
	All    int `json:"all"`
	Online int `json:"online"`
	// Impaired counts the nsqds that are inactive or interrupted.
	Impaired int `json:"impaired"`
	Drained  int `json:"drained"`
	Gone     int `json:"gone"`
	// Offline counts the gone nsqds that the findings report.
	Offline int `json:"offline"`
}

// NsqdState is the condition of an nsqd.
type NsqdState string

// The states of an nsqd.
const (
	Online      NsqdState = "online"      // connected and sending PINGs
	Interrupted NsqdState = "interrupted" // not connected, but listed for the grace period
	Inactive    NsqdState = "inactive"    // unlisted because it has stopped sending PINGs
	Gone        NsqdState = "gone"        // no longer in the registry
)

// Nsqd summarizes an nsqd, which may be gone.
type Nsqd struct {
	// Name is broadcast_address:tcp_port.
	Name  string    `json:"name"`
	State NsqdState `json:"state"`
	// Offline is set for a gone nsqd that the findings report.
	Offline bool `json:"offline"`
	// Cause is the event that led to the state, if the history still contains it.
	Cause    *Event `json:"cause,omitempty"`
	Hostname string `json:"hostname"`
	// HTTPPort is 0 if it is no longer known.
	HTTPPort int    `json:"http_port"`
	Version  string `json:"version"`
	Zone     string `json:"zone"`
	Region   string `json:"region"`
	// Drain is set if the nsqd is drained.
	Drain *Drain `json:"drain,omitempty"`
	// Replicas names the replicas to which the nsqd is connected, sorted.
	Replicas []string `json:"replicas"`
	// Topics is the number of topics that the nsqd holds.
	Topics int `json:"topics"`
}

// Drain describes why and by whom an nsqd was drained.
type Drain struct {
	Reason string `json:"reason"`
	// Retired is set if the nsqd had already left. It is not drained when it returns.
	Retired bool `json:"retired"`
	// Cause is the event of the drain request, if the history still contains that event.
	Cause *Event `json:"cause,omitempty"`
}

// NsqdDetail describes one nsqd.
type NsqdDetail struct {
	// Nsqd is nil if neither the registry nor the history knows the nsqd.
	Nsqd *Nsqd `json:"nsqd,omitempty"`
	// Sessions lists up to 100 of the nsqd's connections, oldest first.
	Sessions []Session `json:"sessions"`
	// Topics lists the topics that the nsqd holds or is known to have held.
	Topics  Registrations `json:"topics"`
	History Page[Event]   `json:"history"`
}

// Session is a connection of an nsqd to a replica.
type Session struct {
	Replica       string `json:"replica"`
	RemoteAddress string `json:"remote_address"`
	// Orphan reports that the connection was interrupted and the nsqd has not reconnected, or that
	// the replica does not respond.
	Orphan bool `json:"orphan"`
	// LastContact is when the nsqd last sent something. Only the replica that holds the connection
	// knows this time.
	LastContact time.Time `json:"last_heard,omitzero"`
}

// Results holds the first matches of a search, including deleted items and nsqds that are gone.
type Results struct {
	Topics   Page[Topic]   `json:"topics"`
	Channels Page[Channel] `json:"channels"`
	Nsqds    Page[Nsqd]    `json:"nsqds"`
}
