package storage

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io/fs"
	"slices"
)

const (
	startsFormat = 1 // of StartsFile
	// MaxStarts is the number of starts whose nonces a data path keeps.
	MaxStarts = 32
)

// Start identifies one start of a replica. The nonce distinguishes it from a start of a copy of the data path, which
// has the same number. Release 0.1.0 does not count its starts; it has the zero Start.
type Start struct {
	Number uint64 `json:"start"` // 1 for the first start
	Nonce  uint32 `json:"nonce"` // random
}

// Starts holds the newest Start of a replica, and those that it descends from. A copy of a data
// path goes on counting, but it does not descend from later starts of the original.
type Starts struct {
	Count  uint64   `json:"start"`  // number of the newest one
	Nonces []uint32 `json:"nonces"` // of the newest starts, at most MaxStarts; the last one is that of the newest
}

// NewestStart returns the newest one, or the zero Start.
func (s Starts) NewestStart() Start {
	if s.Count == 0 || len(s.Nonces) == 0 {
		return Start{}
	}
	return Start{s.Count, s.Nonces[len(s.Nonces)-1]}
}

// Nonce returns the nonce of a start, or false when it is not among those kept.
func (s Starts) Nonce(start uint64) (uint32, bool) {
	if start > s.Count || s.Count-start >= uint64(len(s.Nonces)) {
		return 0, false
	}
	return s.Nonces[uint64(len(s.Nonces))-1-(s.Count-start)], true
}

// Includes reports whether other is the newest start or an earlier one that is kept.
func (s Starts) Includes(other Start) bool {
	nonce, kept := s.Nonce(other.Number)
	return kept && nonce == other.Nonce
}

// Next returns the starts as of the next one, which has a new nonce.
func (s Starts) Next() Starts {
	var nonce [4]byte
	_, _ = rand.Read(nonce[:]) // never fails
	all := append(slices.Clone(s.Nonces), binary.BigEndian.Uint32(nonce[:]))
	return Starts{s.Count + 1, all[max(0, len(all)-MaxStarts):]}
}

// startsContent is the content of StartsFile. It is not part of IdentityFile, because release 0.1.0
// drops unknown fields when it writes that file. After a downgrade and an upgrade the count would
// begin again.
type startsContent struct {
	Format int    `json:"format"`
	ID     string `json:"id"`
	Starts
}

// CountStart counts this start, writes that to disk, and returns the Starts. It must be called before anything is sent
// to another replica.
func (d *DataPath) CountStart() (Starts, error) {
	var known startsContent
	_, err := readJSON(d.Path(StartsFile), &known)
	switch {
	case errors.Is(err, fs.ErrNotExist): // new, or of release 0.1.0
	case known.Format > startsFormat:
		return Starts{}, d.tooNew(StartsFile, err)
	case err != nil:
		return Starts{}, d.unusable(StartsFile, err)
	case known.Format < 1 || len(known.Nonces) == 0:
		return Starts{}, d.unusable(StartsFile, errors.New("a field is missing"))
	}
	if known.ID != d.ID { // written before a Reset gave the data path a new id
		known = startsContent{}
	}
	now := startsContent{Format: startsFormat, ID: d.ID, Starts: known.Next()}
	return now.Starts, d.WriteJSON(StartsFile, now)
}
