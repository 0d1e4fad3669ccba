package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// Restore replaces the registry's contents with a snapshot. It reads and verifies the whole
// snapshot first, so the registry is unchanged after an error. The error is ErrTooNew, ErrCorrupt
// or an error from src.
func (r *Registry) Restore(src io.Reader) error {
	b := &builder{r: newRegistry(), frames: frameReader{r: bufio.NewReaderSize(src, frameChunk)}}
	b.r.SetBudget(r.budget.Load())
	h, err := b.build()
	if errors.Is(err, errMalformed) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.elements = b.r.elements
	r.index = b.r.index
	r.publishedIndex = b.r.index
	r.listed.topics = h.topicsModified
	r.listed.nodes = h.nodesModified
	r.notes.from = 0
	r.head.Store(r.newHead())
	s := r.buildState(r.head.Load(), nil)
	r.fingerprints.reset(s.index, s.fingerprint)
	r.modified.reset(s.index, "")
	r.notes.log.Replace(b.records)
	r.replace(s)
	return nil
}

// builder builds a registry from the frames of a snapshot.
type builder struct {
	r        *Registry
	frames   frameReader
	sessions []*liveSession
	records  []history.Record
}

func (b *builder) build() (snapshotHeader, error) {
	h, err := b.header()
	if err != nil {
		return h, err
	}
	b.r.index = h.index
	b.r.serial = h.serial
	b.r.format = h.format
	b.r.sum = b.r.hash.serial(h.serial).plus(b.r.hash.format(h.format))
	steps := []struct {
		count uint64
		read  func(*decoder) error
	}{
		{h.replicas, b.replica},
		{h.sessions, b.session},
		{h.topics, b.topic},
		{h.histories, b.history},
		{h.drained, b.drained},
	}
	for _, step := range steps {
		for range step.count {
			d, err := b.frames.next()
			if err != nil {
				return h, err
			}
			if err := errors.Join(step.read(d), d.end()); err != nil {
				return h, err
			}
		}
	}
	if _, err := b.frames.r.ReadByte(); err == nil {
		return h, fmt.Errorf("%w: data after the end of the snapshot", errMalformed)
	} else if !errors.Is(err, io.EOF) {
		return h, err
	}
	if b.r.sum != h.fingerprint {
		return h, fmt.Errorf("%w: fingerprint %s, the header has %s", errMalformed, b.r.sum, h.fingerprint)
	}
	b.r.annotate(b.records)
	return h, nil
}

func (b *builder) header() (h snapshotHeader, err error) {
	start := make([]byte, len(snapshotMagic)+1)
	if _, err := io.ReadFull(b.frames.r, start); err != nil {
		return h, truncated(err)
	}
	if string(start[:len(snapshotMagic)]) != snapshotMagic {
		return h, fmt.Errorf("%w: not a raftlookupd snapshot", errMalformed)
	}
	version := start[len(snapshotMagic)]
	if version < snapshotVersion || version > drainVersion {
		return h, fmt.Errorf("snapshot of version %d: %w", version, ErrTooNew)
	}
	d, err := b.frames.next()
	if err != nil {
		return h, err
	}
	h = d.snapshotHeader(version)
	if h.format > MaxFormat {
		return h, fmt.Errorf("snapshot of format %d: %w", h.format, ErrTooNew)
	}
	if err := d.end(); err != nil {
		return h, err
	}
	if h.version() != version {
		return h, fmt.Errorf("%w: snapshot of version %d, format %d", errMalformed, version, h.format)
	}
	return h, nil
}

func (b *builder) history(d *decoder) (err error) {
	if b.records != nil {
		return fmt.Errorf("%w: two histories", errMalformed)
	}
	b.records, err = d.records(b.r.roomForRemoved(b.r.newHead()))
	return err
}

func (b *builder) drained(d *decoder) error {
	next := d.drained()
	if n := len(b.r.drained); n > 0 && b.r.drained[n-1].Producer.compare(next.Producer) >= 0 {
		return fmt.Errorf("%w: drained nsqds out of order", errMalformed)
	}
	b.r.drained = append(b.r.drained, next)
	b.r.add(b.r.hash.drained(next))
	return nil
}

func (b *builder) replica(d *decoder) error {
	rep := d.replica()
	if n := len(b.r.replicas); n > 0 && b.r.replicas[n-1].ID >= rep.ID {
		return fmt.Errorf("%w: replicas out of order", errMalformed)
	}
	b.r.replicas = append(b.r.replicas, rep)
	b.r.add(b.r.hash.replica(rep))
	return nil
}

func (b *builder) session(d *decoder) error {
	s := d.session(snapshotHeader{format: b.r.format}.version())
	if n := len(b.sessions); n > 0 && b.sessions[n-1].serial >= s.serial {
		return fmt.Errorf("%w: sessions out of order", errMalformed)
	}
	// Reject a session in a snapshot at index 0, because copy-on-write uses the index to tell new
	// data from data that a State shares.
	if b.r.index == 0 {
		return fmt.Errorf("%w: session in a snapshot at index 0", errMalformed)
	}
	if s.serial > b.r.serial {
		return fmt.Errorf("%w: serial %d, the registry's last is %d", errMalformed, s.serial, b.r.serial)
	}
	if s.orphanedIndex > b.r.index || (s.orphanedIndex > 0 && !s.orphan) || (s.detached && s.orphanedIndex == 0) {
		return fmt.Errorf("%w: session with since %d, the index is %d", errMalformed, s.orphanedIndex, b.r.index)
	}
	if _, known := b.r.findReplica(s.key.Replica); !known {
		return fmt.Errorf("%w: session of an unknown replica", errMalformed)
	}
	if b.r.sessions[s.key] != nil {
		return fmt.Errorf("%w: a session appears twice", errMalformed)
	}
	b.sessions = append(b.sessions, b.r.insert(s))
	return nil
}

func (b *builder) topic(d *decoder) error {
	t := newTopic(keep(d.readString(MaxNameLength)), d.number())
	t.isRegistered = d.flag()
	if name, _, ok := b.r.topics.tree.Max(); ok && name >= t.name {
		return fmt.Errorf("%w: topics out of order", errMalformed)
	}
	// Reject a topic that claims to have been modified after the snapshot's index. Copy-on-write
	// would conclude that no State contains the topic, and a later entry would modify it in place
	// while readers use it.
	if t.modifiedIndex > b.r.index {
		return fmt.Errorf("%w: topic modified at index %d, after the snapshot", errMalformed, t.modifiedIndex)
	}
	if t.isRegistered {
		b.r.counts.Topics++
		b.r.add(b.r.hash.topic(t.name))
	}
	if err := errors.Join(b.channels(t, d), b.holders(t, d), b.tombstones(t, d)); err != nil {
		return err
	}
	if !t.isRegistered && len(t.channels.few) == 0 {
		return fmt.Errorf("%w: deleted topic without channels", errMalformed)
	}
	t.channels.spill()
	b.r.topics.load(t)
	b.r.countEphemeral(t.name, 1)
	return nil
}

func (b *builder) channels(t *topic, d *decoder) error {
	for n := d.number(); n > 0 && !d.failed; n-- {
		name := b.r.internChannel(d.readString(MaxNameLength))
		if i := len(t.channels.few); i > 0 && t.channels.few[i-1].name >= name {
			return fmt.Errorf("%w: channels out of order", errMalformed)
		}
		t.channels.few = append(t.channels.few, channel{name: name})
		b.r.counts.Channels++
		b.r.countEphemeral(name, 1)
		b.r.add(b.r.hash.channel(t.name, name))
	}
	t.channels.few = slices.Clip(t.channels.few)
	return nil
}

func (b *builder) holders(t *topic, d *decoder) error {
	var previous *identity
	for n := d.number(); n > 0 && !d.failed; n-- {
		i := d.number()
		if i >= uint64(len(b.sessions)) {
			return fmt.Errorf("%w: no session at position %d", errMalformed, i)
		}
		s := b.sessions[i].identity
		if previous != nil && previous.compare(s) >= 0 {
			return fmt.Errorf("%w: holders out of order", errMalformed)
		}
		previous = s
		if err := b.heldChannels(t, s, d); err != nil {
			return err
		}
		if b.add(&t.holders, s) {
			b.r.indexTopic(s.cohort, t.name)
			b.r.holderBytes += topicHolderBytes
		}
		b.r.add(b.r.hash.topicRegistration(s.serial, t.name))
	}
	return nil
}

// heldChannels reads which of the topic's channels a session has registered.
func (b *builder) heldChannels(t *topic, s *identity, d *decoder) error {
	var lowest uint64
	for n := d.number(); n > 0 && !d.failed; n-- {
		i := d.number()
		if i >= uint64(len(t.channels.few)) {
			return fmt.Errorf("%w: no channel at position %d", errMalformed, i)
		}
		if i < lowest {
			return fmt.Errorf("%w: a holder's channels out of order", errMalformed)
		}
		lowest = i + 1
		if b.add(&t.channels.few[i].holders, s) {
			b.r.holderBytes += channelHolderBytes
		}
		b.r.add(b.r.hash.channelRegistration(s.serial, t.name, t.channels.few[i].name))
	}
	return nil
}

// add adds a session to a set, and reports whether the set had no other session of the same cohort.
func (b *builder) add(set *holderSet, s *identity) bool {
	i, held := set.find(s.cohort)
	set.setHolder(i, holder{s.cohort, held | s.bit()}, b.r.epoch)
	return held == 0
}

func (b *builder) tombstones(t *topic, d *decoder) error {
	for n := d.number(); n > 0 && !d.failed; n-- {
		ts := tombstone{producer: d.producer(), id: d.number()}
		ts.producer.Address = keep(ts.producer.Address)
		if ts.id == 0 || ts.id > b.r.serial {
			return fmt.Errorf("%w: tombstone of id %d", errMalformed, ts.id)
		}
		if !t.holders.hasProducer(ts.producer) {
			return fmt.Errorf("%w: tombstone of a producer that does not have the topic", errMalformed)
		}
		if at := len(t.tombstones); at > 0 && t.tombstones[at-1].producer.compare(ts.producer) >= 0 {
			return fmt.Errorf("%w: tombstones out of order", errMalformed)
		}
		t.tombstones = append(t.tombstones, ts)
		b.r.counts.Tombstones++
		b.r.add(b.r.hash.tombstone(t.name, ts))
	}
	return nil
}

// frameReader reads frames.
type frameReader struct{ r *bufio.Reader }

const (
	maxFrame = 1 << 30
	// frameChunk is the size of a frameReader's buffer.
	frameChunk = 64 << 10
	// maxFrameAhead bounds the allocation that a forged length can cause, once the first chunk has arrived.
	// Up to this size, which covers the largest history, a frame is read without a second copy.
	maxFrameAhead = 32 << 20
)

func (f *frameReader) next() (*decoder, error) {
	head, err := f.r.Peek(binary.MaxVarintLen64) // Peek returns fewer bytes near the end of the input.
	n, size := binary.Uvarint(head)
	if size == 0 && err != nil {
		return nil, truncated(err)
	}
	if size <= 0 || n > maxFrame {
		return nil, fmt.Errorf("%w: frame of more than %d bytes", errMalformed, maxFrame)
	}
	// Discard cannot fail after Peek.
	_, _ = f.r.Discard(size)
	var frame strings.Builder
	for frame.Len() < int(n) {
		chunk, err := f.r.Peek(min(int(n)-frame.Len(), frameChunk))
		if err != nil {
			return nil, truncated(err)
		}
		if frame.Len() == 0 {
			frame.Grow(min(int(n), maxFrameAhead))
		}
		frame.Write(chunk)
		_, _ = f.r.Discard(len(chunk))
	}
	return &decoder{rest: frame.String()}, nil
}

// truncated converts an unexpected EOF to errMalformed and passes other errors through.
func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: truncated", errMalformed)
	}
	return err
}
