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
	// Kept is how many records of each kind a Log keeps.
	Kept = 1024
	// maxText is the highest length of a text in a record, in bytes.
	maxText = 255
)

// AllTopics is the topic of a record that concerns all topics.
const AllTopics = "*"

// Record is one change. Fields that its kind does not use are "".
type Record struct {
	Index    uint64    `json:"index"` // of the log entry
	Time     time.Time `json:"time"`  // when the leader wrote the entry, by its clock
	Kind     Kind      `json:"kind"`
	Topic    string    `json:"topic"`
	Channel  string    `json:"channel"`
	Producer Producer  `json:"producer"` // the nsqd; written as broadcast_address:tcp_port
	Unlisted bool      `json:"unlisted"` // this has removed the nsqd from all listings
	Replica  string    `json:"replica"`  // name of the replica that the nsqd or the client was connected to
	Address  string    `json:"address"`  // of the nsqd or the client, as that replica saw it
	Caller   string    `json:"caller"`   // entry of the auth file that matched the client

	// Nsqd is set in NsqdDisconnected and NsqdExpired records.
	Nsqd NsqdDetails `json:"-"`
}

// NsqdDetails identifies an nsqd beyond its Producer, after it has left the registry.
type NsqdDetails struct {
	Hostname string
	HTTPPort int
}

// Departure reports whether the record is about the end of an nsqd's session.
func (r *Record) Departure() bool { return r.Kind == NsqdDisconnected || r.Kind == NsqdExpired }

// Node returns broadcast_address:http_port of the nsqd in a departure record.
func (r *Record) Node() string { return r.Producer.Address + ":" + strconv.Itoa(r.Nsqd.HTTPPort) }

// Producer is the broadcast address and the TCP port of an nsqd. It is a struct, because most
// producers in a Log are never written.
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
	if colon := bytes.LastIndexByte(text, ':'); colon >= 0 {
		p.Address = string(text[:colon])
		p.Port, err = strconv.Atoi(string(text[colon+1:]))
	}
	return err
}

// At returns the time for a Record from milliseconds since 1970 (wall clock: people read it).
func At(millis int64) time.Time { return time.UnixMilli(millis).UTC() }

// Log is the history of a registry. Its methods may be called from any goroutine, and none blocks for long.
type Log struct {
	mu    sync.RWMutex
	rings [len(names)]ring // by kind
	last  uint64           // number of the newest record
}

// ring has the newest records of a kind.
type ring struct {
	records []numbered // oldest first until there are Kept; then next is the position of the oldest
	next    int
}

// numbered is a record with its number, because several records may have the same index.
type numbered struct {
	Record
	number uint64
}

// Add adds the records of an entry, all at once. The index must not be below that of the records before.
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
	l.rings, l.last = [len(names)]ring{}, 0
	for i := range records {
		l.add(&records[i])
	}
}

// add adds a record, unless a newer version has written it, with a kind that this one does not know.
func (l *Log) add(r *Record) {
	if !r.Kind.known() {
		return
	}
	for _, text := range [...]*string{&r.Producer.Address, &r.Address, &r.Caller, &r.Replica, &r.Nsqd.Hostname} {
		if len(*text) > maxText {
			*text = strings.Clone((*text)[:maxText])
		}
	}
	l.last++
	of := &l.rings[r.Kind]
	if len(of.records) < Kept {
		of.records = append(of.records, numbered{*r, l.last})
		return
	}
	of.records[of.next] = numbered{*r, l.last}
	of.next = (of.next + 1) % Kept
}

// Filter chooses records. A zero field chooses all.
type Filter struct {
	Topic    string // its records, and those of AllTopics
	Producer string // broadcast_address:tcp_port, or only the address
	Kind     Kind
	Omit     Kind                    // if Kind is 0: no records of this one
	After    uint64                  // only records with a higher index
	UpTo     uint64                  // only records with this index, or a lower one
	Limit    int                     // only the newest so many
	Visible  func(topic string) bool // only records of topics for which it returns true
}

// matches reports whether the filter chooses a record. It does not check the fields After and Limit.
func (f *Filter) matches(r *Record) bool {
	switch {
	case f.UpTo > 0 && r.Index > f.UpTo:
		return false
	case f.Topic != "" && r.Topic != f.Topic && r.Topic != AllTopics:
		return false
	case f.Producer != "" && r.Producer.Address != f.Producer && r.Producer.String() != f.Producer:
		return false
	}
	return f.Visible == nil || r.Topic != "" && f.Visible(r.Topic)
}

// Find returns the records that the filter chooses, oldest first.
func (l *Log) Find(f Filter) []Record {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var found []*numbered
	for kind := range l.rings {
		if f.Kind == Kind(kind) || f.Kind == 0 && (f.Omit == 0 || f.Omit != Kind(kind)) {
			found = l.rings[kind].find(&f, found)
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

// find appends the records that the filter chooses to found, newest first.
func (r *ring) find(f *Filter, found []*numbered) []*numbered {
	at, before := r.next, len(found)
	for range r.records {
		if at--; at < 0 {
			at = len(r.records) - 1
		}
		record := &r.records[at]
		if record.Index <= f.After || f.Limit > 0 && len(found)-before == f.Limit {
			break
		}
		if f.matches(&record.Record) {
			found = append(found, record)
		}
	}
	return found
}
