package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// ballot is what a replica must remember of elections.
type ballot struct {
	term      uint64 // the current term
	votedIn   uint64 // the term of the last vote, 0 for none
	candidate string // that got the vote, an address of Raft
	ceiling   uint64 // see VoteStore
}

const (
	// slotSize is the size of each of the two records of VotesFile. They are written in turn, so
	// that a write which is cut short damages one at most.
	slotSize = 4096
	// ballotFormat is the format of a record. All numbers are big endian:
	//
	//	4 bytes  CRC-32 (Castagnoli) of all that follows
	//	2 bytes  ballotFormat
	//	2 bytes  length of the candidate
	//	8 bytes  sequence number: the record with the greater one is valid
	//	8 bytes  term
	//	8 bytes  votedIn
	//	8 bytes  ceiling
	//	         candidate
	ballotFormat = 1
	ballotHeader = 40
	// maxCandidate keeps a record within 512 bytes, which disks write as a whole.
	maxCandidate = 512 - ballotHeader
)

var (
	errBallot    = errors.New("the record of a vote is damaged")
	errCandidate = errors.New("the address of the candidate is too long")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encode returns the record of a ballot.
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

// decodeBallot returns the ballot and the sequence number of a record. More bytes may follow it.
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

// newestBallot returns the newer of the two records of VotesFile. It returns an error unless both
// are whole, because the damaged one may be the newer.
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
