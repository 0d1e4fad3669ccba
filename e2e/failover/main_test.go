package failover

import (
	"os"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m, 4)) }
