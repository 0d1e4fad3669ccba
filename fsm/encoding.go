package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// The encoding of a log entry:
//
//	version byte | origin byte | body | CRC-32C of all before it, 4 bytes big-endian
//
// The origin is a journal (body: replica id, incarnation, first number, count, changes) or a leader (body:
// count, commands). Numbers are unsigned varints, and strings are preceded by their length. A change is the
// byte of its kind, followed by the fields that the kind uses. If it has a requester, KindAskedBy and the requester
// precede that.
const (
	encodingVersion = 1
	originJournal   = 1
	originLeader    = 2
	entryOverhead   = 2 + crcLength
	crcLength       = 4
)

// Limits of an entry. Proposers check them, so an entry beyond them is malformed.
const (
	MaxBatch = 4096     // changes in an entry
	maxText  = 64 << 10 // bytes of a text from an nsqd or an HTTP client
	maxID    = 255      // bytes of a replica's id or name
	// MaxReason is the highest length of the reason of a Drain, in bytes.
	MaxReason = 1024
	// MaxEntryBytes is the longest entry. Any single change fits.
	MaxEntryBytes = 512 << 10
)

var (
	// ErrTooNew means that an entry or a snapshot was written by a newer version. This replica must stop,
	// because it would skip what other replicas apply.
	ErrTooNew = errors.New("written by a newer version of raftlookupd: upgrade this replica")
	// ErrCorrupt means that an entry or a snapshot differs from what was written.
	ErrCorrupt = errors.New("corrupt data")
	// errMalformed means that an entry has a correct checksum and invalid contents. Every replica refuses all
	// of it.
	errMalformed = errors.New("malformed entry")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header identifies the journal and the changes of an entry.
type Header struct {
	Replica     string // the replica's id
	Incarnation uint64
	First       uint64 // number of the first change
}

// AppendEntry appends to b an entry with count changes, which AppendChange has encoded.
func (h Header) AppendEntry(b []byte, count int, changes []byte) []byte {
	start := len(b)
	b = append(b, encodingVersion, originJournal)
	b = appendString(b, h.Replica)
	b = binary.AppendUvarint(b, h.Incarnation)
	b = binary.AppendUvarint(b, h.First)
	b = binary.AppendUvarint(b, uint64(count))
	b = append(b, changes...)
	return appendCRC(b, start)
}

// EncodeCommands returns an entry with commands of the leader.
func EncodeCommands(changes ...Change) []byte {
	b := []byte{encodingVersion, originLeader}
	b = binary.AppendUvarint(b, uint64(len(changes)))
	for _, c := range changes {
		b = AppendChange(b, &c)
	}
	return appendCRC(b, 0)
}

func appendCRC(b []byte, start int) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// CheckEntry returns ErrCorrupt or ErrTooNew unless the bytes are an entry with a correct checksum, version
// and origin. It does not decode the changes.
func CheckEntry(data []byte) error {
	if len(data) < entryOverhead {
		return fmt.Errorf("%w: entry of %d bytes", ErrCorrupt, len(data))
	}
	body, sum := data[:len(data)-crcLength], data[len(data)-crcLength:]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(sum) {
		return fmt.Errorf("%w: entry's checksum does not match", ErrCorrupt)
	}
	if body[0] != encodingVersion || body[1] != originJournal && body[1] != originLeader {
		return fmt.Errorf("entry of version %d, origin %d: %w", body[0], body[1], ErrTooNew)
	}
	return nil
}

// CheckApplicable returns an error unless the registry can go on with an entry in the log: it is ErrCorrupt or
// ErrTooNew, as Apply would return. A malformed entry is no error here, because every replica refuses it in the same
// way.
func CheckApplicable(data []byte) error {
	var e entry
	if err := e.decode(data, false); errors.Is(err, ErrCorrupt) || errors.Is(err, ErrTooNew) {
		return err
	}
	return nil
}

// entry is a decoded log entry. Its strings share the memory of one copy of the entry, so the registry
// stores clones of them.
type entry struct {
	header  Header
	command bool
	changes []Change
	format  uint64 // must be in force before the entry
	highest uint64 // newest format of any kind, RaiseFormat too
}

// decode fills e from data, reusing e's memory. If all is false, it checks the changes but keeps none.
func (e *entry) decode(data []byte, all bool) error {
	*e = entry{changes: e.changes[:0]}
	if err := CheckEntry(data); err != nil {
		return err
	}
	e.command = data[1] == originLeader
	if len(data) > MaxEntryBytes {
		return fmt.Errorf("%w: %d bytes", errMalformed, len(data))
	}
	d := decoder{rest: string(data[2 : len(data)-crcLength])}
	if !e.command {
		e.header = Header{Replica: d.text(maxID), Incarnation: d.number(), First: d.number()}
	}
	count := d.number()
	if count > MaxBatch {
		return fmt.Errorf("%w: %d changes", errMalformed, count)
	}
	for range count {
		if !all {
			e.changes = e.changes[:0]
		}
		e.changes = append(e.changes, Change{})
		c := &e.changes[len(e.changes)-1]
		if err := d.change(c); err != nil {
			return err
		}
		if c.Kind.numbered() == e.command || e.command && c.By != (Requester{}) {
			return fmt.Errorf("%w: change of kind %d in the wrong kind of entry", errMalformed, c.Kind)
		}
		e.highest = max(e.highest, c.format())
		if c.Kind != KindRaiseFormat {
			e.format = max(e.format, c.format())
		}
	}
	return d.end()
}

// isQuick reports whether the entry only connects nsqds and registers topics, so that it takes less than a millisecond.
// Other changes may concern all topics of an nsqd, or all of the registry.
func (e *entry) isQuick() bool {
	return !slices.ContainsFunc(e.changes, func(c Change) bool {
		return c.Kind != KindRegister && c.Kind != KindOpenSession
	})
}

// EntryFormat returns the newest format of the kinds in an entry. A leader proposes the entry only when that
// format is in force. RaiseFormat counts too, because older programs do not know it.
func EntryFormat(data []byte) (uint64, error) {
	var e entry
	err := e.decode(data, false)
	return e.highest, err
}

// AppendChange appends the encoding of c to b.
func AppendChange(b []byte, c *Change) []byte {
	if c.By != (Requester{}) {
		b = appendRequester(append(b, byte(KindAskedBy)), c.By)
	}
	b = append(b, byte(c.Kind))
	switch c.Kind {
	case KindOpenReplica:
		return appendString(b, c.Name)
	case KindOpenSession:
		return appendInfo(b, &c.Info)
	case KindRegister, KindUnregister:
		b = binary.AppendUvarint(b, c.Session)
		return appendString(appendString(b, c.Topic), c.Channel)
	case KindSetActive:
		return appendBool(binary.AppendUvarint(b, c.Session), c.Active)
	case KindSettle, KindCloseSession, KindDetach:
		return binary.AppendUvarint(b, c.Session)
	case KindCreateTopic, KindDeleteTopic:
		return appendString(b, c.Topic)
	case KindCreateChannel, KindDeleteChannel, KindPrune:
		return appendString(appendString(b, c.Topic), c.Channel)
	case KindTombstone:
		return appendString(appendString(b, c.Topic), c.Name)
	case KindDrain:
		return appendString(appendString(b, c.Name), c.Reason)
	case KindUndrain:
		return appendString(b, c.Name)
	case KindClearTombstone:
		b = appendProducer(appendString(b, c.Topic), c.Producer)
		return binary.AppendUvarint(b, c.ID)
	case KindLoseReplica, KindExpireReplica:
		return binary.AppendUvarint(appendString(b, c.Replica), c.Incarnation)
	case KindExpireOrphans:
		b = binary.AppendUvarint(appendString(b, c.Replica), c.Incarnation)
		return binary.AppendUvarint(b, c.ID)
	case KindRaiseFormat:
		return binary.AppendUvarint(b, c.ID)
	case KindCheckpoint:
		return c.Fingerprint.append(binary.AppendUvarint(b, c.ID))
	}
	return b
}

// CheckBatch returns an error unless the leader may propose an entry that another replica has sent. The entry
// must come from a journal and be valid, and this program must know all of its kinds.
func CheckBatch(data []byte) (Header, error) {
	var e entry
	if err := e.decode(data, false); err != nil {
		return Header{}, err
	}
	if e.command {
		return Header{}, fmt.Errorf("%w: commands are the leader's own", errMalformed)
	}
	return e.header, nil
}

// CheckChange returns an error unless an entry may contain the encoded change. Proposers call it, because
// one invalid change makes replicas refuse the whole entry, each time that it is sent.
func CheckChange(encoded []byte) error {
	d := decoder{rest: string(encoded)}
	if err := d.change(new(Change)); err != nil {
		return err
	}
	return d.end()
}

// change decodes into c, which is empty, what AppendChange has encoded.
func (d *decoder) change(c *Change) error {
	c.Kind = Kind(d.byte())
	if c.Kind == KindAskedBy {
		c.By = d.requester()
		if c.Kind = Kind(d.byte()); c.Kind == KindAskedBy {
			d.fail()
		}
	}
	switch c.Kind {
	case KindOpenReplica:
		c.Name = d.text(maxID)
	case KindOpenSession:
		c.Info = d.info()
	case KindRegister, KindUnregister:
		c.Session = d.number()
		c.Topic, c.Channel = d.text(MaxNameLength), d.text(MaxNameLength)
	case KindSetActive:
		c.Session, c.Active = d.number(), d.flag()
	case KindSettle, KindCloseSession, KindDetach:
		c.Session = d.number()
	case KindCreateTopic, KindDeleteTopic:
		c.Topic = d.text(MaxNameLength)
	case KindCreateChannel, KindDeleteChannel, KindPrune:
		c.Topic, c.Channel = d.text(MaxNameLength), d.text(MaxNameLength)
	case KindTombstone:
		c.Topic, c.Name = d.text(MaxNameLength), d.text(maxText)
	case KindDrain:
		c.Name, c.Reason = d.text(maxText), d.text(MaxReason)
	case KindUndrain:
		c.Name = d.text(maxText)
	case KindClearTombstone:
		c.Topic, c.Producer, c.ID = d.text(MaxNameLength), d.producer(), d.number()
	case KindLoseReplica, KindExpireReplica:
		c.Replica, c.Incarnation = d.text(maxID), d.number()
	case KindExpireOrphans:
		c.Replica, c.Incarnation, c.ID = d.text(maxID), d.number(), d.number()
	case KindRaiseFormat:
		if c.ID = d.number(); c.ID > MaxFormat {
			return fmt.Errorf("format %d: %w", c.ID, ErrTooNew)
		}
	case KindCheckpoint:
		c.ID, c.Fingerprint = d.number(), d.fingerprint()
	default:
		if d.failed {
			return d.end()
		}
		return fmt.Errorf("change of kind %d: %w", c.Kind, ErrTooNew)
	}
	return nil
}
