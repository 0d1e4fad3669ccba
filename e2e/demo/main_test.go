package demo

import (
	"os"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m, 2)) }
