package partitions

import (
	"fmt"
	"os"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// allRows collects the measurements of all tests.
var allRows table

func TestMain(m *testing.M) {
	code := harness.Main(m, 10)
	if err := allRows.publish(os.Getenv("E2E_TABLE")); err != nil {
		fmt.Fprintln(os.Stderr, "write the table:", err)
		code = 1
	}
	os.Exit(code)
}
