package storage

import (
	"crypto/rand"
	"encoding/binary"
	"errors"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// maxIncarnation is the largest incarnation. Reaching it takes at least a billion starts.
	maxIncarnation = 1 << 62
	// maxIncarnationStep bounds how far an incarnation may be ahead of the last one that the
	// registry knows. The bound allows for 65,536 consecutive starts during which the replica
	// commits nothing.
	maxIncarnationStep = 1 << 48
)

// ErrIncarnation means that the incarnations are exhausted, which only a corrupt or forged value
// can cause.
var ErrIncarnation = errors.New(
	"this replica has run out of incarnation numbers: remove it from the cluster and " + diag.MoveDataFiles)

// NextIncarnation returns the current incarnation plus a random step. The step is random because
// the identity can be older than the log, for example after a backup is restored. If the step were
// always one, the replica could then reuse the incarnation of an earlier run, and mistake that
// run's changes for its own.
func (d *DataPath) NextIncarnation() (uint64, error) {
	var step [4]byte
	_, _ = rand.Read(step[:])
	return LaterIncarnation(d.current.Incarnation, 1+uint64(binary.BigEndian.Uint32(step[:])))
}

// LaterIncarnation returns incarnation plus step, or ErrIncarnation if that exceeds the maximum.
func LaterIncarnation(incarnation, step uint64) (uint64, error) {
	if incarnation >= maxIncarnation || step > maxIncarnation-incarnation {
		return 0, ErrIncarnation
	}
	return incarnation + step, nil
}

// CanFollow reports whether an incarnation is a plausible successor of the replica's last
// incarnation in the registry. lastKnown is that last incarnation, or 0 if there is none.
func CanFollow(lastKnown, incarnation uint64) bool {
	return incarnation <= maxIncarnation && (incarnation <= lastKnown || incarnation-lastKnown <= maxIncarnationStep)
}
