package storage

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
)

const (
	// maxIncarnation is the greatest incarnation. A thousand million starts are needed for it.
	maxIncarnation = 1 << 62
	// maxIncarnationStep bounds how much greater the incarnation of a replica may be than the last
	// one that the registry knows. That are 65,536 starts of which none has committed a change.
	maxIncarnationStep = 1 << 48
)

// ErrIncarnation means that a replica has no greater incarnation left, which only a damaged or forged one can cause.
var ErrIncarnation = errors.New(
	"the incarnation of this replica cannot grow any more: remove it from the cluster, and move its data path away")

// NextIncarnation returns a greater incarnation than the newest one, by a random step. The identity may be older than
// the log, as after a restore of a backup. The log then holds changes of later incarnations that the identity does not
// know. With steps of one this start could get the number of one of those, and would take its changes for its own.
func (d *DataPath) NextIncarnation() (uint64, error) {
	var step [4]byte
	_, _ = rand.Read(step[:]) // never fails
	return LaterIncarnation(d.current.Incarnation, 1+uint64(binary.BigEndian.Uint32(step[:])))
}

// LaterIncarnation returns the incarnation that is greater by step, or ErrIncarnation if there is none.
func LaterIncarnation(incarnation, step uint64) (uint64, error) {
	if incarnation >= maxIncarnation || step > maxIncarnation-incarnation {
		return 0, ErrIncarnation
	}
	return incarnation + step, nil
}

// CanFollow reports whether a replica can have reached an incarnation. known is the last one that the registry knows, 0
// for none.
func CanFollow(known, incarnation uint64) bool {
	return incarnation <= maxIncarnation && (incarnation <= known || incarnation-known <= maxIncarnationStep)
}
