package fsm

import (
	"encoding/binary"
	"fmt"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// This file notes for people what entries do. The notes have no effect on the registry, and the fingerprint does not
// cover them.

// notes has the history, and what the notes of the entry being applied have in common.
type notes struct {
	log     history.Log
	from    uint64   // snapshots have only later records; see raiseFormat
	millis  int64    // when the leader wrote the entry, since 1970
	replica *Replica // the one that has sent the change being applied; nil for a command of the leader
	change  *Change  // being applied; nil for a command
	entry   []history.Record
	idle    int // calls of noteIdle for the entry
}

// Requester is the client that has asked for a change over HTTP. It is only for the history.
type Requester struct {
	Address string // IP address of the client
	Caller  string // entry of the auth file that matched the client; "" without one
}

// AskedBy returns the change with its requester. It is encoded so from the format of KindAskedBy on.
func (c Change) AskedBy(by Requester) Change {
	c.By = Requester{Address: by.Address[:min(len(by.Address), maxID)], Caller: by.Caller[:min(len(by.Caller), maxID)]}
	return c
}

// InFormat returns an encoded change as it is in the given format: without its requester in format 0. The result
// shares the memory of encoded.
func InFormat(encoded []byte, format uint64) []byte {
	if format >= KindAskedBy.Format() || Kind(encoded[0]) != KindAskedBy {
		return encoded
	}
	d := decoder{rest: string(encoded[1:])}
	_ = d.requester()
	return encoded[len(encoded)-len(d.rest):]
}

func appendRequester(b []byte, by Requester) []byte {
	return appendString(appendString(b, by.Address), by.Caller)
}

// requester reads a requester, which is not empty, because an empty one is not written.
func (d *decoder) requester() Requester {
	by := Requester{Address: d.text(maxID), Caller: d.text(maxID)}
	if by == (Requester{}) {
		d.fail()
	}
	return by
}

// note records what the change being applied does to a topic, or to a channel of it. The names must not share the
// memory of the entry.
func (r *Registry) note(kind history.Kind, topic, channel string) *history.Record {
	record := r.newNote(kind)
	record.Topic, record.Channel = topic, channel
	if c := r.notes.change; c != nil {
		rep := r.notes.replica
		record.Replica = rep.Name
		if s := r.sessions[SessionKey{rep.ID, rep.Incarnation, c.Session}]; c.Session > 0 && s != nil {
			record.Producer, record.Address = history.Producer(s.producer), s.info.RemoteAddress
		} else {
			record.Address, record.Caller = keep(c.By.Address), keep(c.By.Caller)
		}
	}
	return record
}

// noteSession records what has happened to a session. Call it after the change.
func (r *Registry) noteSession(kind history.Kind, s *session) {
	record := r.newNote(kind)
	record.Producer, record.Address = history.Producer(s.producer), s.info.RemoteAddress
	if i, known := r.findReplica(s.key.Replica); known {
		record.Replica = r.replicas[i].Name
	}
	if record.Departure() {
		record.Nsqd = history.NsqdDetails{Hostname: s.info.Hostname, HTTPPort: s.info.HTTPPort}
	}
	p := r.producer(s.producer)
	record.Unlisted = p == nil || !p.active()
}

// noteIdle records that a session was the last one with a topic. The history keeps no more of them
// than one entry may note.
func (r *Registry) noteIdle(topic string, s *session) {
	if r.notes.idle++; r.notes.idle > history.Kept {
		return
	}
	record := r.newNote(history.TopicIdle)
	record.Topic, record.Producer = topic, history.Producer(s.producer)
}

func (r *Registry) noteReplica(kind history.Kind, rep *Replica) { r.newNote(kind).Replica = rep.Name }

func (r *Registry) newNote(kind history.Kind) *history.Record {
	r.notes.entry = append(r.notes.entry, history.Record{Index: r.index, Time: history.At(r.notes.millis), Kind: kind})
	return &r.notes.entry[len(r.notes.entry)-1]
}

// keepNotes adds the notes of an entry to the history, all at once, so that no reader sees a part of them.
func (r *Registry) keepNotes() {
	if len(r.notes.entry) > 0 {
		r.notes.log.Add(r.notes.entry...)
		clear(r.notes.entry)
		r.notes.entry = r.notes.entry[:0]
	}
	r.notes.change, r.notes.replica, r.notes.idle = nil, nil, 0
}

// History returns the records that the filter chooses, oldest first, up to this state. A state that
// is kept for long may lack the oldest ones.
func (s *State) History(f history.Filter) []history.Record {
	f.UpTo = max(1, s.index) // because 0 chooses all
	return s.history.Find(f)
}

// appendRecords appends the history to a snapshot. It has a checksum, because the fingerprint does not cover it.
func appendRecords(b []byte, records []history.Record) []byte {
	records = withDetails(records)
	b = binary.AppendUvarint(b, uint64(len(records)))
	for i := range records {
		r := &records[i]
		b = binary.AppendVarint(binary.AppendUvarint(b, r.Index), r.Time.UnixMilli())
		b = appendBool(append(b, byte(r.Kind)), r.Unlisted)
		b = appendProducer(b, ProducerKey(r.Producer))
		for _, text := range []string{r.Topic, r.Channel, r.Replica, r.Address, r.Caller} {
			b = appendString(b, text)
		}
	}
	return appendCRC(b, 0)
}

// records reads a history to the end.
func (d *decoder) records() ([]history.Record, error) {
	end := max(0, len(d.rest)-crcLength)
	if sum := appendCRC([]byte(d.rest[:end]), 0); string(sum) != d.rest {
		return nil, fmt.Errorf("%w: checksum of the history does not match", errMalformed)
	}
	d.rest = d.rest[:end]
	records := []history.Record{}
	for n := d.number(); n > 0 && !d.failed; n-- {
		r := history.Record{
			Index:    d.number(),
			Time:     history.At(int64(d.signed())),
			Kind:     history.Kind(d.byte()),
			Unlisted: d.flag(),
			Producer: history.Producer(d.producer()),
		}
		r.Producer.Address = keep(r.Producer.Address)
		for _, text := range []*string{&r.Topic, &r.Channel, &r.Replica, &r.Address, &r.Caller} {
			*text = keep(d.text(maxID))
		}
		records = append(records, r)
	}
	return foldDetails(records), nil
}
