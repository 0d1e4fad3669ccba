package stories

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	// A simulation has a small heap and allocates quickly, so the default would collect garbage all the time.
	debug.SetGCPercent(400)
	m.Run()
}
