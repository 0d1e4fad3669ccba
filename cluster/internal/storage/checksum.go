package storage

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Checksums are optional when data is read, because old data paths have none. DESIGN.md lists where
// each one is stored.

var errChecksum = errors.New("checksum mismatch")

// ErrCorruptEntry means that the disk has returned a log entry that differs from the one that was stored.
var ErrCorruptEntry = errors.New("corrupt log entry")

// jsonChecksum matches a "checksum" member at the end of a compact JSON object.
var jsonChecksum = regexp.MustCompile(`,"checksum":"([^"]*)"}$`)

// addJSONChecksum appends a "checksum" member to a compact, non-empty JSON object. The checksum
// covers the other members, and stays valid if the result is indented.
func addJSONChecksum(object []byte) []byte {
	members := bytes.TrimSuffix(bytes.TrimSpace(object), []byte("}"))
	return fmt.Appendf(nil, `%s,"checksum":%q}`+"\n", members, hexChecksum(members))
}

// verifyJSON returns an error unless raw is valid JSON whose checksum, if it has one, matches.
func verifyJSON(raw []byte) (hasChecksum bool, err error) {
	var compact bytes.Buffer
	if err := json.Compact(&compact, raw); err != nil {
		return false, err
	}
	object := compact.Bytes()
	at := jsonChecksum.FindSubmatchIndex(object)
	if at == nil {
		return false, nil
	}
	if string(object[at[2]:at[3]]) != hexChecksum(object[:at[0]]) {
		return true, errChecksum
	}
	return true, nil
}

func hexChecksum(data []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(data, castagnoli)) }

// checksummedLog stores a checksum in the Extensions of each entry, and hides the checksum from
// Raft. Without checksums, a damaged term or configuration would be replicated to healthy replicas.
//
// The checksums are valid on any replica, because they cover only the fields that Raft keeps identical.
type checksummedLog struct{ raft.LogStore }

// entryChecksum covers the fields that nothing else protects. The index is omitted, because it is
// checked against the entry's key. The data of a command is omitted, because it carries its own
// checksum.
func entryChecksum(entry *raft.Log) []byte {
	covered := append(binary.BigEndian.AppendUint64(nil, entry.Term), byte(entry.Type))
	if entry.Type != raft.LogCommand {
		covered = append(covered, entry.Data...)
	}
	return binary.BigEndian.AppendUint32(nil, crc32.Checksum(covered, castagnoli))
}

// GetLog implements raft.LogStore. It verifies a command's own checksum too. Followers would reject a
// corrupt command forever, and its sender would never learn that its own disk is at fault.
func (l checksummedLog) GetLog(index uint64, entry *raft.Log) error {
	// Clear the entry first. Otherwise the decoder would keep the old values of fields that the
	// stored entry omits.
	*entry = raft.Log{}
	if err := l.LogStore.GetLog(index, entry); err != nil {
		return err
	}
	if entry.Index != index {
		return fmt.Errorf("%w: claims to be %d", ErrCorruptEntry, entry.Index)
	}
	if (len(entry.Extensions) > 0 && !bytes.Equal(entry.Extensions, entryChecksum(entry))) ||
		(entry.Type == raft.LogCommand && errors.Is(fsm.CheckEntry(entry.Data), fsm.ErrCorrupt)) {
		return fmt.Errorf("%w: %w", ErrCorruptEntry, errChecksum)
	}
	entry.Extensions = nil
	return nil
}

// StoreLog implements raft.LogStore.
func (l checksummedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. It adds the checksums to copies of the entries, because Raft
// still uses the originals.
func (l checksummedLog) StoreLogs(entries []*raft.Log) error {
	copies := make([]raft.Log, len(entries))
	stored := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		copies[i] = *entry
		copies[i].Extensions = entryChecksum(entry)
		stored[i] = &copies[i]
	}
	return l.LogStore.StoreLogs(stored)
}

// checksummedNumbers stores a checksum after each number, which protects the term. raft-boltdb
// reads only the first 8 bytes of such a value.
type checksummedNumbers struct{ keyValues }

type keyValues interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

func encodeNumber(n uint64) []byte {
	raw := binary.BigEndian.AppendUint64(nil, n)
	return binary.BigEndian.AppendUint32(raw, crc32.Checksum(raw, castagnoli))
}

// SetUint64 implements raft.StableStore.
func (s checksummedNumbers) SetUint64(key []byte, n uint64) error { return s.Set(key, encodeNumber(n)) }

// GetUint64 implements raft.StableStore.
func (s checksummedNumbers) GetUint64(key []byte) (uint64, error) {
	raw, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(raw) < 8 {
		return 0, fmt.Errorf("a number has %d bytes", len(raw))
	}
	n := binary.BigEndian.Uint64(raw)
	if len(raw) > 8 && !bytes.Equal(raw, encodeNumber(n)) {
		return 0, errChecksum
	}
	return n, nil
}
