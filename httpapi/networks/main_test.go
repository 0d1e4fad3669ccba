package networks

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/testkit/property"
)

func TestMain(m *testing.M) {
	property.FixSeed()
	m.Run()
}
