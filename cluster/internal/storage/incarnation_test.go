package storage

import (
	"errors"
	"math"
	"testing"
)

// An incarnation never exceeds the maximum or wraps around.
func TestIncarnationsAreBounded(t *testing.T) {
	for _, c := range []struct{ now, step, want uint64 }{
		{0, 1, 1}, {7, 1 << 32, 7 + 1<<32}, {maxIncarnation - 1, 1, maxIncarnation},
		{maxIncarnation - 1, 2, 0}, {maxIncarnation, 1, 0},
		{math.MaxUint64, 1, 0}, {1, math.MaxUint64, 0},
	} {
		if next, err := LaterIncarnation(c.now, c.step); next != c.want ||
			errors.Is(err, ErrIncarnation) != (c.want == 0) {
			t.Errorf("%d + %d: %d, error %v", c.now, c.step, next, err)
		}
	}
	d := &DataPath{current: Identity{Incarnation: math.MaxUint64}}
	if next, err := d.NextIncarnation(); !errors.Is(err, ErrIncarnation) {
		t.Errorf("NextIncarnation after the maximum = %d, error %v", next, err)
	}
}

func TestIncarnationsThatCanFollow(t *testing.T) {
	for _, c := range []struct {
		known, incarnation uint64
		want               bool
	}{
		{0, 1, true}, {9, 3, true}, {9, 9 + maxIncarnationStep, true}, {9, 10 + maxIncarnationStep, false},
		{maxIncarnation, maxIncarnation + 1, false}, {0, math.MaxUint64, false},
		{math.MaxUint64, math.MaxUint64, false},
	} {
		if got := CanFollow(c.known, c.incarnation); got != c.want {
			t.Errorf("%d after %d: %v", c.incarnation, c.known, got)
		}
	}
}
