// Package consistency holds the names of the consistency levels of reads. Package cluster
// implements the levels, httpapi reads them from requests, and config from flags. None of the three
// imports another.
//
// The zero value is Local, because a request without a level gets what nsqlookupd would answer.
package consistency

import (
	"fmt"
	"strings"
)

// Level is the consistency level of a read.
type Level uint8

// The levels.
const (
	// Local reads the registry of this replica, which may lag behind the leader.
	Local Level = iota
	// Leader reads what the leader had applied when the request arrived. A replica that has just lost leadership
	// without knowing it may answer as the leader.
	Leader
	// Linearizable reads everything that was committed when the request arrived. The leader first asks a majority
	// whether there is a later leader.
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
	for l, is := range names {
		if is == name {
			return Level(l), nil
		}
	}
	return 0, fmt.Errorf("must be %s, not %q", strings.Join(names[:], ", "), name)
}
