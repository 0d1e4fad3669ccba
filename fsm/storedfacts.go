package fsm

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// A record for each channel would take more memory to read than the channels themselves. A snapshot therefore stores
// the facts of all channels as one sequence of bytes, which is split over the Topic fields of records of factsKind.
//
// For each channel, in the snapshot's order, the sequence has the stamp of its creation, the time of its declaration,
// the number of its drops, the nsqds, and whether there are more. Two lists of hashes follow, each after its length:
// the recent deleted names, and the older ones. Last come the serial of the last deletion, and the returned channels.

// factRecords yields the records of factsKind. It reuses one value for all of them.
func (s *State) factRecords(yield func(*history.Record) bool) {
	if s.counts.Channels+s.deletedNames.recent.Len()+s.deletedNames.older.Len() == 0 {
		return
	}
	record := &history.Record{Kind: factsKind, Time: history.At(0)}
	var pending []byte
	// flush yields records while at least minimum bytes are pending.
	flush := func(minimum int) bool {
		for len(pending) >= minimum {
			record.Topic = string(pending[:min(len(pending), maxID)])
			if pending = slices.Delete(pending, 0, len(record.Topic)); !yield(record) {
				return false
			}
		}
		return true
	}
	for _, t := range s.topics.Scan {
		for c := range t.channels.all {
			if pending = appendFacts(pending, c); !flush(maxID) {
				return
			}
		}
	}
	for _, hashes := range []*btree.Set[uint64]{s.deletedNames.recent, s.deletedNames.older} {
		pending = binary.AppendUvarint(pending, uint64(hashes.Len()))
		for hash := range hashes.Scan {
			if pending = binary.AppendUvarint(pending, hash); !flush(maxID) {
				return
			}
		}
	}
	pending = binary.AppendUvarint(pending, s.deletedNames.lastSerial)
	for c := range s.deletedNames.returned.Scan {
		pending = binary.AppendUvarint(appendString(appendString(pending, c.Topic), c.Channel), c.fetchedFrom)
		if !flush(maxID) {
			return
		}
	}
	flush(1)
}

func appendFacts(b []byte, c *channel) []byte {
	var dropped drops
	if c.drops != nil {
		dropped = *c.drops
	}
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(c.created)), uint64(c.declaredMillis))
	b = binary.AppendUvarint(b, uint64(len(dropped.nsqds)))
	for _, k := range dropped.nsqds {
		b = appendProducer(b, k)
	}
	return appendBool(b, dropped.hasMore)
}

// restoreFacts reverses factRecords, in a registry that has published no State yet. Without such records, every channel
// counts as old, and as neither declared nor dropped.
func (r *Registry) restoreFacts(records []history.Record) {
	var joined strings.Builder
	for i := range records {
		if records[i].Kind == factsKind {
			joined.WriteString(records[i].Topic)
		}
	}
	if joined.Len() == 0 {
		r.recallDeletions(records)
		return
	}
	d := &decoder{rest: joined.String()}
	for _, t := range r.topics.tree.Scan {
		for c := range t.channels.all {
			if d.facts(c); c.declaredMillis != 0 {
				r.declarations++
			}
		}
	}
	for _, hashes := range []*btree.Set[uint64]{r.deletedNames.recent, r.deletedNames.older} {
		for n := min(d.number(), deletedNamesKept); n > 0 && !d.failed; n-- {
			hashes.Load(d.number())
		}
	}
	for r.deletedNames.lastSerial = d.number(); d.rest != ""; {
		t, channel, serial := r.topics.byName[d.readString(MaxNameLength)], d.readString(MaxNameLength), d.number()
		if t != nil && t.channels.has(channel) {
			r.deletedNames.returned.Set(returnedChannel{Name{t.name, keep(channel)}, serial})
		}
	}
}

// facts reverses appendFacts.
func (d *decoder) facts(c *channel) {
	c.created, c.declaredMillis = stamp(d.number()), int64(d.number())
	var dropped drops
	for n := min(d.number(), maxDrops); n > 0 && !d.failed; n-- {
		k := d.producer()
		k.Address = keep(k.Address)
		dropped.nsqds = append(dropped.nsqds, k)
	}
	if dropped.hasMore = d.flag(); dropped.hasMore || len(dropped.nsqds) > 0 {
		c.drops = new(dropped)
	}
}
