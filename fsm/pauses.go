package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// A repair pauses a topic on an nsqd while it creates the topic's first channels. The nsqd cannot say whose
// pause it is, so the repair records it here first, and any replica can finish a repair that was interrupted.
//
// Like Resync, both changes are encoded as a Prune of a channel that cannot exist. They touch no topic, listing
// or history record, and the fingerprint does not cover them.

// MaxPauses bounds the recorded pauses. A BeginPause beyond it has no effect.
const MaxPauses = 1024

// These are the channel names of the two changes. Neither is a valid name.
const (
	beginPauseFormat = "#pause %s %d %d %t"
	endPausePrefix   = "#resume "
)

// Pause is a repair that may have paused a topic on one nsqd.
type Pause struct {
	// ID is chosen by the author of the repair. See ValidPauseID.
	ID       string
	Topic    string
	Nsqd     ProducerKey
	HTTPPort int
	Hostname string
	// Partial is set if the repair was to create only some of the topic's registered channels.
	Partial bool

	// Index and Millis are those of the entry that recorded the pause. BeginPause ignores them.
	Index  uint64
	Millis int64
}

// ValidPauseID reports whether id is a valid name of at most 32 bytes.
func ValidPauseID(id string) bool { return len(id) <= 32 && ValidName(id) }

// NewPause returns the Pause of a topic on an nsqd.
func NewPause(id, topic string, nsqd ProducerInfo) Pause {
	return Pause{
		ID:       id,
		Topic:    topic,
		Nsqd:     nsqd.Producer(),
		HTTPPort: nsqd.HTTPPort,
		Hostname: shortHostname(nsqd.Hostname),
	}
}

// HasHostname reports whether the paused nsqd had the given hostname.
func (p Pause) HasHostname(hostname string) bool { return p.Hostname == shortHostname(hostname) }

// Arrival returns the arrival under which the paused topic is owed the channels that were registered at the time.
func (p Pause) Arrival() Arrival { return Arrival{LackedAt: p.Index} }

// BeginPause records a pause. The change has no effect in format 0 or beyond MaxPauses, so the author must check
// Head.HasPause before it relies on it. The requester holds part of the pause, and must not be replaced.
func BeginPause(p Pause) Change {
	marker := fmt.Sprintf(beginPauseFormat, p.ID, p.Nsqd.Port, p.HTTPPort, p.Partial)
	return PruneChannel(p.Topic, marker).AskedBy(Requester{Address: p.Nsqd.Address, Caller: p.Hostname})
}

// EndPause removes the pause with the given topic and ID, if there is one.
func EndPause(topic, id string) Change { return PruneChannel(topic, endPausePrefix+id) }

// Pauses returns the recorded pauses, oldest first. The caller must not modify the slice.
func (h *Head) Pauses() []Pause { return h.pauses }

// HasPause reports whether a pause is recorded.
func (h *Head) HasPause(topic, id string) bool {
	return slices.ContainsFunc(h.pauses, func(p Pause) bool { return p.Topic == topic && p.ID == id })
}

// applyPause applies a BeginPause or an EndPause, and ignores any other Prune.
func (r *Registry) applyPause(c *Change, index uint64, millis int64) {
	if !strings.HasPrefix(c.Channel, "#") || r.format == 0 {
		return
	}
	p := Pause{Topic: keep(c.Topic), Hostname: keep(c.By.Caller), Index: index, Millis: millis}
	p.Nsqd.Address = keep(c.By.Address)
	isSame := func(other Pause) bool { return other.ID == p.ID && other.Topic == p.Topic }
	if id, ends := strings.CutPrefix(c.Channel, endPausePrefix); ends {
		p.ID = id
		r.pauses = slices.DeleteFunc(slices.Clone(r.pauses), isSame)
		return
	}
	_, err := fmt.Sscanf(c.Channel, beginPauseFormat, &p.ID, &p.Nsqd.Port, &p.HTTPPort, &p.Partial)
	// A snapshot must be able to store the pause again, and Sscanf also accepts shorter spellings.
	if err == nil && BeginPause(p).Channel == c.Channel && len(r.pauses) < MaxPauses &&
		!slices.ContainsFunc(r.pauses, isSame) {
		r.pauses = append(slices.Clip(r.pauses), p)
	}
}

// record returns the extra history record that stores the pause in a snapshot.
func (p Pause) record() history.Record {
	c := BeginPause(p)
	return history.Record{
		Kind:    pauseKind,
		Index:   p.Index,
		Time:    history.At(p.Millis),
		Topic:   c.Topic,
		Channel: c.Channel,
		Address: c.By.Address,
		Caller:  c.By.Caller,
	}
}

// restorePause reverses Pause.record.
func (r *Registry) restorePause(rec *history.Record) {
	c := PruneChannel(rec.Topic, rec.Channel).AskedBy(Requester{Address: rec.Address, Caller: rec.Caller})
	r.applyPause(&c, rec.Index, rec.Time.UnixMilli()) //nolint:forbidigo // The time comes from a log entry.
}
