package fsm

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"

	"github.com/zeebo/xxh3"
)

// Fingerprint is a 128-bit hash of the registry's contents: the sum, modulo 2^128, of the hashes of its
// elements. Equal registries have equal fingerprints, regardless of the order in which their elements
// were added.
type Fingerprint struct{ hi, lo uint64 }

// String returns 32 hex digits.
func (f Fingerprint) String() string {
	b := f.append(make([]byte, 0, 16))
	return hex.EncodeToString(b)
}

func (f Fingerprint) append(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, f.hi), f.lo)
}

func (f Fingerprint) plus(o Fingerprint) Fingerprint {
	lo, carry := bits.Add64(f.lo, o.lo, 0)
	hi, _ := bits.Add64(f.hi, o.hi, carry)
	return Fingerprint{hi, lo}
}

func (f Fingerprint) minus(o Fingerprint) Fingerprint {
	lo, borrow := bits.Sub64(f.lo, o.lo, 0)
	hi, _ := bits.Sub64(f.hi, o.hi, borrow)
	return Fingerprint{hi, lo}
}

// Element types. An element's hash covers its type, its numbers and its length-prefixed strings, so
// two different elements never hash the same bytes.
const (
	elementTopic uint8 = 1 + iota
	elementChannel
	elementSession
	elementTopicRegistration
	elementChannelRegistration
	elementTombstone
	elementReplica
	elementSerial
	elementFormat
	elementDrained
)

// hasher hashes elements without allocating. The zero value is ready to use.
type hasher struct{ buf []byte }

// start begins an element in the scratch buffer. The fields that follow use the snapshot encoding.
func (h *hasher) start(element uint8) []byte { return append(h.buf[:0], element) }

func (h *hasher) sum(b []byte) Fingerprint {
	h.buf = b // Keep the grown buffer.
	s := xxh3.Hash128(b)
	return Fingerprint{hi: s.Hi, lo: s.Lo}
}

func (h *hasher) topic(name string) Fingerprint {
	return h.sum(appendString(h.start(elementTopic), name))
}

func (h *hasher) channel(topic, name string) Fingerprint {
	return h.sum(appendString(appendString(h.start(elementChannel), topic), name))
}

func (h *hasher) session(s *session) Fingerprint {
	version := byte(snapshotVersion)
	// Hash a session in the oldest encoding unless its "since" field is set. Format 0 never sets
	// that field, so its hashes match the checkpoints in stored logs.
	if s.orphanedIndex > 0 {
		version = historyVersion
	}
	return h.sum(appendSession(h.start(elementSession), s, version))
}

func (h *hasher) topicRegistration(serial uint64, topic string) Fingerprint {
	b := binary.AppendUvarint(h.start(elementTopicRegistration), serial)
	return h.sum(appendString(b, topic))
}

func (h *hasher) channelRegistration(serial uint64, topic, channel string) Fingerprint {
	b := binary.AppendUvarint(h.start(elementChannelRegistration), serial)
	return h.sum(appendString(appendString(b, topic), channel))
}

func (h *hasher) tombstone(topic string, t tombstone) Fingerprint {
	b := appendString(appendString(h.start(elementTombstone), topic), t.producer.Address)
	b = binary.AppendUvarint(b, uint64(int64(t.producer.Port)))
	return h.sum(binary.AppendUvarint(b, t.id))
}

func (h *hasher) replica(r Replica) Fingerprint {
	return h.sum(appendReplica(h.start(elementReplica), r))
}

func (h *hasher) drained(d Drained) Fingerprint {
	return h.sum(appendDrained(h.start(elementDrained), d))
}

func (h *hasher) serial(n uint64) Fingerprint {
	return h.sum(binary.AppendUvarint(h.start(elementSerial), n))
}

// format returns the hash of the entry format. Format 0 hashes to zero, because the checkpoints
// of that format do not cover it.
func (h *hasher) format(n uint64) Fingerprint {
	if n == 0 {
		return Fingerprint{}
	}
	return h.sum(binary.AppendUvarint(h.start(elementFormat), n))
}
