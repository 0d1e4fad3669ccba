package parity

import (
	"os"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/labtest"
)

func TestMain(m *testing.M) { os.Exit(labtest.Main(m, func() error { return nil })) }
