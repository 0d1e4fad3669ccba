package history

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// Kept is how many records of each kind a Log keeps. Routine records are counted separately.
	Kept = 1024
	// MaxRecords is an upper bound on the number of records in a Log.
	MaxRecords = 2 * Kept * len(names)
	// maxText is the maximum length of a string in a record, in bytes.
	maxText = 255
)

// AllTopics is the topic of a record that concerns all topics.
const AllTopics = "*"

// Expiry is the Caller of the changes that the leader makes when something expires. They have no
// Address.
const Expiry = "expiry"

// In log entries and snapshots, one of these suffixes may end the Caller of a change; see fsm.Intent. A Log removes
// them, and sets Record.Copied for CopySuffix.
const (
	CopySuffix         = " (copy)"
	DeclareSuffix      = " (declare)"
	DeclareIfNewSuffix = " (declare if new)"
)

// CutIntent splits a Caller into the name and the suffix, which may be empty.
func CutIntent(caller string) (name, suffix string) {
	for _, suffix := range [...]string{CopySuffix, DeclareSuffix, DeclareIfNewSuffix} {
		if name, found := strings.CutSuffix(caller, suffix); found {
			return name, suffix
		}
	}
	return caller, ""
}

// Record describes one change. Fields that do not apply to the record's kind are empty.
type Record struct {
	// Index is the index of the log entry.
	Index uint64 `json:"index"`
	// Time is when the leader wrote the entry, by the leader's clock.
	Time    time.Time `json:"time"`
	Kind    Kind      `json:"kind"`
	Topic   string    `json:"topic"`
	Channel string    `json:"channel"`
	// Producer identifies the nsqd by its broadcast_address:tcp_port.
	Producer Producer `json:"producer"`
	// Unlisted is set if the change removed the nsqd from all listings.
	Unlisted bool `json:"unlisted"`
	// Pruned is set if the change was a Prune, which deletes only what no session has registered.
	Pruned bool `json:"-"`
	// Copied is set if the client has copied the name from a backup or from another registry.
	Copied bool `json:"-"`
	// Replica is the replica that the nsqd or client was connected to.
	Replica string `json:"replica"`
	// Address is the remote address of the nsqd or client.
	Address string `json:"address"`
	// Caller is the auth file entry that matched the client.
	Caller string `json:"caller"`

	// Nsqd is set in NsqdDisconnected and NsqdExpired records.
	Nsqd NsqdDetails `json:"-"`
	// Removed holds the names that a deletion removed, as package fsm encodes them. A Log clears it in
	// its oldest records to stay within MaxRemovedBytes.
	Removed string `json:"-"`
}

// NsqdDetails holds the information about an nsqd that is still needed after the nsqd has left the
// registry. The nsqd's address is stored separately, in Record.Producer.
type NsqdDetails struct {
	Hostname string
	HTTPPort int
	// UnreachableFor is how long the nsqd's machine had not responded when its session expired, if that is known.
	UnreachableFor time.Duration
}

// LastSignOfLife returns the latest time at which the nsqd of a departure may have been running.
func (r *Record) LastSignOfLife() time.Time { return r.Time.Add(-r.Nsqd.UnreachableFor) }

// Departure reports whether the record is about the end of an nsqd's session.
func (r *Record) Departure() bool { return r.Kind == NsqdDisconnected || r.Kind == NsqdExpired }

// Deletion reports whether the record is about the deletion of a topic or channel.
func (r *Record) Deletion() bool { return r.Kind == TopicDeleted || r.Kind == ChannelDeleted }

// Expired reports whether the leader made the change because something had expired.
func (r *Record) Expired() bool { return r.Caller == Expiry && r.Address == "" }

// routine reports whether the record is a by-product of normal traffic, although its kind also
// records what operators do.
func (r *Record) routine() bool {
	switch r.Kind {
	case TopicCreated, ChannelCreated, TopicDeleted, ChannelDeleted:
		return r.Expired() || r.Producer != (Producer{})
	case Unregistered:
		// An nsqd unregisters a durable name only when an operator deletes it there.
		return strings.HasSuffix(cmp.Or(r.Channel, r.Topic), "#ephemeral")
	case NsqdUndrained:
		return r.Expired()
	default:
		return false
	}
}

// size estimates the memory that a record occupies in a Log, without the Removed field.
func (r *Record) size() int {
	const fixed = 216
	return fixed + len(r.Topic) + len(r.Channel) + len(r.Producer.Address) + len(r.Address) + len(r.Caller) +
		len(r.Nsqd.Hostname)
}

// Node returns broadcast_address:http_port of the nsqd in a departure record.
func (r *Record) Node() string { return r.Producer.Address + ":" + strconv.Itoa(r.Nsqd.HTTPPort) }

// Producer is the broadcast address and TCP port of an nsqd. Using a struct avoids formatting a
// string for each record, since most records are never displayed.
type Producer struct {
	Address string
	Port    int
}

// String returns address:port, or "" for no producer.
func (p Producer) String() string {
	if p == (Producer{}) {
		return ""
	}
	return p.Address + ":" + strconv.Itoa(p.Port)
}

// MarshalText implements encoding.TextMarshaler.
func (p Producer) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Producer) UnmarshalText(text []byte) (err error) {
	*p = Producer{}
	if address, port, found := bytes.CutLast(text, []byte(":")); found {
		p.Address = string(address)
		p.Port, err = strconv.Atoi(string(port))
	}
	return err
}

// At converts Unix milliseconds to the time of a Record.
func At(millis int64) time.Time { return time.UnixMilli(millis).UTC() }

// Log is the history of a registry. It is safe for concurrent use.
type Log struct {
	mu sync.RWMutex
	// rings and routine are indexed by kind. Each record is in one of them.
	rings   [len(names)]ring
	routine [len(names)]ring
	// lastSequence is the sequence number of the newest record.
	lastSequence uint64
	// removedBytes is the total length of Record.Removed.
	removedBytes int
	// recordBytes is the total size of the records without that field.
	recordBytes int
}

// ring holds the most recent records of one kind.
type ring struct {
	// records is in insertion order until its length reaches Kept. After that it wraps around, and
	// oldestPosition is the position of the oldest record.
	records        []numbered
	oldestPosition int
}

// numbered is a record with a sequence number. Record.Index alone cannot order records, because one
// log entry may produce several.
type numbered struct {
	Record
	number uint64
}

// Add atomically adds the records of one log entry. The entry's index must not be lower than the
// index of any earlier record.
func (l *Log) Add(records ...Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range records {
		l.add(&records[i])
	}
}

// Replace replaces the whole history. The records must be in the order in which Find returns them.
func (l *Log) Replace(records []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rings = [len(names)]ring{}
	l.routine = [len(names)]ring{}
	l.lastSequence = 0
	l.removedBytes = 0
	l.recordBytes = 0
	for i := range records {
		l.add(&records[i])
	}
}

// add adds a record. It ignores unknown kinds, which come from newer versions.
func (l *Log) add(r *Record) {
	if !r.Kind.known() {
		return
	}
	if caller, suffix := CutIntent(r.Caller); suffix != "" {
		r.Caller, r.Copied = caller, suffix == CopySuffix
	}
	for _, text := range [...]*string{&r.Producer.Address, &r.Address, &r.Caller, &r.Replica, &r.Nsqd.Hostname} {
		if len(*text) > maxText {
			*text = strings.Clone((*text)[:maxText])
		}
	}
	l.lastSequence++
	of := &l.rings[r.Kind]
	if r.routine() {
		of = &l.routine[r.Kind]
	}
	if len(of.records) < Kept {
		of.records = append(of.records, numbered{*r, l.lastSequence})
	} else {
		l.recordBytes -= of.records[of.oldestPosition].size()
		l.removedBytes -= len(of.records[of.oldestPosition].Removed)
		of.records[of.oldestPosition] = numbered{*r, l.lastSequence}
		of.oldestPosition = (of.oldestPosition + 1) % Kept
	}
	l.removedBytes += len(r.Removed)
	l.recordBytes += r.size()
	l.trimRemoved(MaxRemovedBytes)
}

// Bytes estimates the memory that the records occupy, without their Removed fields.
func (l *Log) Bytes() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.recordBytes
}

// Filter selects records. A zero field matches everything.
type Filter struct {
	// Topic selects the records of this topic and of AllTopics.
	Topic string
	// Producer is a broadcast_address:tcp_port, or only the address.
	Producer string
	Kind     Kind
	// Omit is a kind to exclude. It is ignored if Kind is set.
	Omit Kind
	// After selects only records with a higher index.
	After uint64
	// UpTo selects only records with this index or a lower one.
	UpTo uint64
	// Limit restricts the result to this many of the newest matches.
	Limit int
	// Visible, if set, restricts the result to the topics for which the function returns true.
	Visible func(topic string) bool
}

// matches reports whether a record passes the filter, ignoring Kind, Omit, After and Limit.
func (f *Filter) matches(r *Record) bool {
	switch {
	case f.UpTo > 0 && r.Index > f.UpTo:
		return false
	case f.Topic != "" && r.Topic != f.Topic && r.Topic != AllTopics:
		return false
	case f.Producer != "" && r.Producer.Address != f.Producer && r.Producer.String() != f.Producer:
		return false
	}
	return f.Visible == nil || (r.Topic != "" && f.Visible(r.Topic))
}

// Find returns the records that match the filter, oldest first.
func (l *Log) Find(f Filter) []Record {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var found []*numbered
	for kind := range l.rings {
		if f.Kind == Kind(kind) || (f.Kind == 0 && (f.Omit == 0 || f.Omit != Kind(kind))) {
			found = l.routine[kind].find(&f, l.rings[kind].find(&f, found))
		}
	}
	slices.SortFunc(found, func(a, b *numbered) int { return cmp.Compare(a.number, b.number) })
	if f.Limit > 0 && len(found) > f.Limit {
		found = found[len(found)-f.Limit:]
	}
	records := make([]Record, len(found))
	for i, r := range found {
		records[i] = r.Record
	}
	return records
}

// find appends the matching records to the given slice, newest first.
func (r *ring) find(f *Filter, found []*numbered) []*numbered {
	at, before := r.oldestPosition, len(found)
	for range r.records {
		if at--; at < 0 {
			at = len(r.records) - 1
		}
		record := &r.records[at]
		if record.Index <= f.After || (f.Limit > 0 && len(found)-before == f.Limit) {
			break
		}
		if f.matches(&record.Record) {
			found = append(found, record)
		}
	}
	return found
}
