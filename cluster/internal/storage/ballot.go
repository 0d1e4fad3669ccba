package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// ballot is the persistent election state of a replica.
type ballot struct {
	// term is the current term.
	term uint64
	// votedIn is the term of the last vote, or 0 if the replica has never voted.
	votedIn uint64
	// candidate is the Raft address of the replica that received the last vote.
	candidate string
	// ceiling is the term stored in LogFile, which is an upper bound on the terms in VotesFile. See
	// VoteStore.
	ceiling uint64
}

const (
	// slotSize is the size of each of the two records in VotesFile. The records are written
	// alternately, so a torn write damages at most one.
	slotSize = 4096
	// ballotFormat is the format version of a record. All numbers are big endian:
	//
	//	4 bytes  CRC-32 (Castagnoli) of all that follows
	//	2 bytes  ballotFormat
	//	2 bytes  length of the candidate
	//	8 bytes  sequence number: the record with the higher number is current
	//	8 bytes  term
	//	8 bytes  votedIn
	//	8 bytes  ceiling
	//	         candidate
	ballotFormat = 1
	ballotHeader = 40
	// maxCandidate keeps a record within one 512-byte sector, which disks write atomically.
	maxCandidate = 512 - ballotHeader
)

var (
	errBallot    = errors.New("corrupt vote record")
	errCandidate = errors.New("candidate address is too long")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (b ballot) encode(sequence uint64) ([]byte, error) {
	if len(b.candidate) > maxCandidate {
		return nil, errCandidate
	}
	raw := make([]byte, 4, ballotHeader+len(b.candidate))
	raw = binary.BigEndian.AppendUint16(raw, ballotFormat)
	raw = binary.BigEndian.AppendUint16(raw, uint16(len(b.candidate)))
	for _, n := range []uint64{sequence, b.term, b.votedIn, b.ceiling} {
		raw = binary.BigEndian.AppendUint64(raw, n)
	}
	raw = append(raw, b.candidate...)
	binary.BigEndian.PutUint32(raw, crc32.Checksum(raw[4:], castagnoli))
	return raw, nil
}

// decodeBallot decodes the record at the start of raw, and ignores any bytes after it.
func decodeBallot(raw []byte) (b ballot, sequence uint64, err error) {
	if len(raw) < ballotHeader {
		return b, 0, errBallot
	}
	end := ballotHeader + int(binary.BigEndian.Uint16(raw[6:]))
	if end > len(raw) || crc32.Checksum(raw[4:end], castagnoli) != binary.BigEndian.Uint32(raw) ||
		binary.BigEndian.Uint16(raw[4:]) != ballotFormat {
		return b, 0, errBallot
	}
	number := func(at int) uint64 { return binary.BigEndian.Uint64(raw[at:]) }
	return ballot{
		term:      number(16),
		votedIn:   number(24),
		ceiling:   number(32),
		candidate: string(raw[ballotHeader:end]),
	}, number(8), nil
}

// newestBallot returns the newer of the two records in VotesFile. Both must be intact, because a
// damaged record could be the newer one.
func newestBallot(raw []byte) (ballot, uint64, error) {
	if len(raw) != 2*slotSize {
		return ballot{}, 0, errBallot
	}
	a, first, err := decodeBallot(raw[:slotSize])
	b, second, err2 := decodeBallot(raw[slotSize:])
	if err := errors.Join(err, err2); err != nil {
		return ballot{}, 0, err
	}
	if first > second {
		return a, first, nil
	}
	return b, second, nil
}
