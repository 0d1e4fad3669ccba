// Package consistency defines the consistency levels of reads. The levels are shared by the
// cluster, httpapi and config packages, which do not import each other.
//
// The zero value is Local, because a request without a level must behave as it does with
// nsqlookupd.
package consistency

import (
	"fmt"
	"slices"
	"strings"
)

// Level is the consistency level of a read.
type Level uint8

const (
	// Local reads the registry of this replica, which may lag behind the leader.
	Local Level = iota
	// Leader reads a state that contains at least everything that the leader had applied when the
	// request arrived. A deposed leader may still respond before it learns that it was deposed, so
	// the result can be stale.
	Leader
	// Linearizable reads everything that was committed when the request arrived. The leader first
	// confirms its leadership with a quorum.
	Linearizable
)

var names = [...]string{Local: "local", Leader: "leader", Linearizable: "linearizable"}

// String returns the level's name.
func (l Level) String() string {
	if int(l) < len(names) {
		return names[l]
	}
	return fmt.Sprintf("Level(%d)", uint8(l))
}

// Parse returns the level with that name, or an error that lists the names.
func Parse(name string) (Level, error) {
	if l := slices.Index(names[:], name); l >= 0 {
		return Level(l), nil
	}
	return 0, fmt.Errorf("must be %s, not %q", strings.Join(names[:], ", "), name)
}
