package snapfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

const (
	magic     = "raftlookupd-snapshot "
	format    = 1
	maxHeader = 16 << 10
	maxChunk  = 64 << 10
	// maxFirst is the maximum length of the first line.
	maxFirst = len(magic) + 10
)

// A Reader returns these errors, wrapped with details.
var (
	// ErrDamaged means that the file was altered, truncated or extended after it was written.
	ErrDamaged = errors.New("the file is damaged (use another copy)")
	// ErrNotSnapshot means that the file is not a snapshot.
	ErrNotSnapshot = errors.New("the file is not a raftlookupd snapshot")
	// ErrTooNew means that the file uses a format from a newer release.
	ErrTooNew = errors.New("the file was written by a newer version of raftlookupd (upgrade to read it)")
)

// Header describes the registry in a file. Its JSON encoding must not exceed 16 KiB.
type Header struct {
	// Format is set by the Writer.
	Format    int    `json:"format"`
	ClusterID string `json:"cluster_id"`
	// Index is the last log index that the registry includes.
	Index uint64 `json:"index"`
	// Fingerprint is the registry's fingerprint, as 32 hexadecimal digits.
	Fingerprint string `json:"fingerprint"`
	// TakenAt is when the backup was taken, in UTC and truncated to the second.
	TakenAt time.Time `json:"taken_at"`
	// TakenBy is the name of the replica.
	TakenBy string `json:"taken_by"`
	// Version is the release that wrote the file.
	Version   string `json:"version"`
	Topics    int    `json:"topics"`
	Channels  int    `json:"channels"`
	Producers int    `json:"producers"`
	// Sessions is the number of sessions, excluding orphaned ones.
	Sessions int `json:"sessions"`
	// Unconfirmed is set if no leader confirmed that the registry holds everything committed before
	// TakenAt. Old files lack it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// CurrentAt is when the registry was last known to be current. It is zero if that is unknown, as in
	// old files.
	CurrentAt time.Time `json:"current_at,omitzero"`
}

// encode returns the first two lines of the file.
func (h Header) encode() []byte {
	h.Format = format
	h.TakenAt = h.TakenAt.UTC().Truncate(time.Second)
	line, _ := json.Marshal(h) // Marshaling a Header cannot fail.
	return fmt.Appendf(nil, "%s%d\n%s\n", magic, format, line)
}

func decodeHeader(line []byte) (h Header, err error) {
	if err := json.Unmarshal(line, &h); err != nil {
		return h, fmt.Errorf("%w: the header is not valid JSON: %w", ErrDamaged, err)
	}
	if h.Format != format {
		return h, fmt.Errorf("%w: the header says format %d, but the first line says %d", ErrDamaged, h.Format, format)
	}
	return h, nil
}
