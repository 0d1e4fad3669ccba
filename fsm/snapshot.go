package fsm

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
	"iter"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// A snapshot consists of the magic, a version byte and a sequence of length-prefixed frames. The
// first frame is the header, which gives the number of frames of each type. Replicas, sessions,
// topics, the optional history and drained nsqds follow in that order, each group sorted. A topic
// refers to sessions and to its own channels by position.
const (
	snapshotMagic = "RLKS"
	// snapshotVersion is written in entry format 0. A snapshot may be taken before the format
	// has been raised.
	snapshotVersion = 1
	// historyVersion is written in entry format 1. It adds the entry format and the number of
	// history frames to the header, and the fields "since" and "detached" to each session. Early
	// snapshots of this version omit the number of history frames.
	historyVersion = 2
	// drainVersion is written in format 2. It adds the number of drained nsqds to the header.
	drainVersion = 3
)

// snapshotHeader is the first frame.
type snapshotHeader struct {
	index, serial              uint64
	fingerprint                Fingerprint
	topicsModified             uint64
	nodesModified              uint64
	replicas, sessions, topics uint64
	// format is stored in snapshot version 2 and later.
	format uint64
	// histories is stored in snapshot version 2 and later.
	histories uint64
	// drained is stored in snapshot version 3 and later.
	drained uint64
}

// version returns the version of a snapshot with this header.
func (h snapshotHeader) version() byte {
	switch h.format {
	case 0:
		return snapshotVersion
	case 1:
		return historyVersion
	}
	return drainVersion
}

func (h snapshotHeader) append(b []byte) []byte {
	b = binary.AppendUvarint(b, h.index)
	b = binary.AppendUvarint(b, h.serial)
	b = h.fingerprint.append(b)
	b = binary.AppendUvarint(b, h.topicsModified)
	b = binary.AppendUvarint(b, h.nodesModified)
	b = binary.AppendUvarint(b, h.replicas)
	b = binary.AppendUvarint(b, h.sessions)
	b = binary.AppendUvarint(b, h.topics)
	if h.version() >= historyVersion {
		b = binary.AppendUvarint(binary.AppendUvarint(b, h.format), h.histories)
	}
	if h.version() >= drainVersion {
		b = binary.AppendUvarint(b, h.drained)
	}
	return b
}

func (d *decoder) snapshotHeader(version byte) (h snapshotHeader) {
	h.index = d.number()
	h.serial = d.number()
	h.fingerprint = d.fingerprint()
	h.topicsModified = d.number()
	h.nodesModified = d.number()
	h.replicas = d.number()
	h.sessions = d.number()
	h.topics = d.number()
	if version >= historyVersion {
		if h.format = d.number(); d.rest != "" {
			h.histories = d.number()
		}
	}
	if version >= drainVersion {
		h.drained = d.number()
	}
	return h
}

// WriteTo writes the state as a snapshot and returns the number of bytes written. It can take
// seconds, but it does not block the registry from applying entries.
func (s *State) WriteTo(w io.Writer) (int64, error) { return s.write(w, s.annotations()) }

func (s *State) write(w io.Writer, annotations []iter.Seq[*history.Record]) (int64, error) {
	f := &frameWriter{Writer: bufio.NewWriterSize(w, 64<<10)}
	// Read the history first, before new entries evict its oldest records.
	records := s.History(history.Filter{After: s.historyFrom})
	for i := range records {
		if records[i].Copied {
			records[i].Caller += history.CopySuffix
		}
	}
	sessions := s.sessionsBySerial()
	h := snapshotHeader{
		index:          s.index,
		serial:         s.serial,
		fingerprint:    s.fingerprint,
		topicsModified: s.allTopics.modifiedIndex,
		nodesModified:  s.allNodes.modifiedIndex,
		replicas:       uint64(len(s.replicas)),
		sessions:       uint64(len(sessions)),
		topics:         uint64(s.topics.Len()),
		format:         s.format,
		histories:      min(s.format, 1),
		drained:        uint64(len(s.drained)),
	}
	// Write errors are sticky, and Flush returns the first one.
	_ = f.raw(append([]byte(snapshotMagic), h.version()))
	_ = f.frame(h.append(f.buf[:0]))
	for _, r := range s.Replicas() {
		_ = f.frame(appendReplica(f.buf[:0], r))
	}
	topics := topicEncoder{index: s.cohortIndex(), position: make(map[*identity]uint64, len(sessions))}
	for i, o := range sessions {
		topics.position[o.identity] = uint64(i)
		_ = f.frame(appendSession(f.buf[:0], o, h.version()))
	}
	s.topics.Scan(func(_ string, t *topic) bool {
		return f.frame(topics.append(f.buf[:0], t)) == nil
	})
	if h.histories > 0 {
		parts := slices.Insert(annotations, 0, storedRecords(records))
		var length uint64
		writeRecords(func(b []byte) { length += uint64(len(b)) }, parts...)
		_ = f.raw(binary.AppendUvarint(f.buf[:0], length))
		writeRecords(func(b []byte) { _ = f.raw(b) }, parts...)
	}
	for _, d := range s.drained {
		_ = f.frame(appendDrained(f.buf[:0], d))
	}
	return f.written, f.Flush()
}

func (s *State) sessionsBySerial() []*session {
	sessions := make([]*session, 0, s.counts.Sessions+s.counts.Orphans)
	for p := range s.producers.Scan {
		sessions = append(sessions, p.sessions...)
	}
	slices.SortFunc(sessions, func(a, b *session) int { return cmp.Compare(a.serial, b.serial) })
	return sessions
}

func appendReplica(b []byte, r Replica) []byte {
	b = appendString(appendString(b, r.ID), r.Name)
	b = binary.AppendUvarint(binary.AppendUvarint(b, r.Incarnation), r.Last)
	return appendBool(b, r.Lost)
}

func (d *decoder) replica() Replica {
	return Replica{
		ID:          keep(d.readString(maxID)),
		Name:        keep(d.readString(maxID)),
		Incarnation: d.number(),
		Last:        d.number(),
		Lost:        d.flag(),
	}
}

func appendSession(b []byte, s *session, version byte) []byte {
	b = binary.AppendUvarint(b, s.serial)
	b = appendString(b, s.key.Replica)
	b = binary.AppendUvarint(binary.AppendUvarint(b, s.key.Incarnation), s.key.Number)
	b = appendInfo(b, &s.info)
	b = appendBool(appendBool(appendBool(b, s.active), s.settled), s.orphan)
	if version >= historyVersion {
		b = appendBool(binary.AppendUvarint(b, s.orphanedIndex), s.detached)
	}
	return b
}

func (d *decoder) session(version byte) *session {
	o := &identity{serial: d.number()}
	o.key = SessionKey{Replica: keep(d.readString(maxID)), Incarnation: d.number(), Number: d.number()}
	o.info = d.info().clone()
	o.producer = o.info.Producer()
	o.infoJSON = marshal(o.info)
	s := &session{identity: o, active: d.flag(), settled: d.flag(), orphan: d.flag()}
	if version >= historyVersion {
		s.orphanedIndex = d.number()
		s.detached = d.flag()
	}
	return s
}

func appendDrained(b []byte, d Drained) []byte {
	return appendString(appendString(appendProducer(b, d.Producer), d.Node), d.Reason)
}

func (d *decoder) drained() Drained {
	of := Drained{Producer: d.producer(), Node: keep(d.readString(maxText)), Reason: keep(d.readString(MaxReason))}
	of.Producer.Address = keep(of.Producer.Address)
	return of
}

// topicEncoder encodes the topics of one State. A snapshot lists every session of a topic separately,
// with the channels that the session holds.
type topicEncoder struct {
	index cohortIndex
	// position holds each session's position in the snapshot.
	position map[*identity]uint64

	// Scratch space, reused between topics.
	sessions []*session
	masks    []sessionMask
}

func (e *topicEncoder) append(b []byte, t *topic) []byte {
	b = binary.AppendUvarint(appendString(b, t.name), t.modifiedIndex)
	b = appendBool(b, t.isRegistered)
	b = binary.AppendUvarint(b, uint64(t.channels.len()))
	for c := range t.channels.all {
		b = appendString(b, c.name)
	}
	e.sessions = e.index.appendSessions(e.sessions[:0], &t.holders)
	b = binary.AppendUvarint(b, uint64(len(e.sessions)))
	for i, s := range e.sessions {
		if i == 0 || s.cohort != e.sessions[i-1].cohort {
			e.masks = e.masks[:0]
			for c := range t.channels.all {
				_, held := c.holders.find(s.cohort)
				e.masks = append(e.masks, held)
			}
		}
		b = appendPositions(binary.AppendUvarint(b, e.position[s.identity]), e.masks, s.bit())
	}
	b = binary.AppendUvarint(b, uint64(len(t.tombstones)))
	for _, ts := range t.tombstones {
		b = binary.AppendUvarint(appendProducer(b, ts.producer), ts.id)
	}
	return b
}

// appendPositions appends the number of masks in which the given bit is set, followed by the
// positions of those masks.
func appendPositions(b []byte, masks []sessionMask, bit sessionMask) []byte {
	var count uint64
	for _, m := range masks {
		if m&bit != 0 {
			count++
		}
	}
	b = binary.AppendUvarint(b, count)
	for i, m := range masks {
		if m&bit != 0 {
			b = binary.AppendUvarint(b, uint64(i))
		}
	}
	return b
}

type frameWriter struct {
	*bufio.Writer
	// buf is scratch space for the next frame.
	buf     []byte
	written int64
}

// frame writes b, which the caller has built in f.buf, as one frame. After an error it writes
// nothing and returns that error again.
func (f *frameWriter) frame(b []byte) error {
	f.buf = b
	_ = f.raw(binary.AppendUvarint(f.AvailableBuffer(), uint64(len(b))))
	return f.raw(b)
}

func (f *frameWriter) raw(b []byte) error {
	n, err := f.Write(b)
	f.written += int64(n)
	return err
}
