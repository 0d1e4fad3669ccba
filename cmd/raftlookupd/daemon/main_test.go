package daemon

import (
	"testing"

	"go.uber.org/goleak"
)

// TestMain checks for leaked goroutines. It ignores memberlist's probes, which outlive Shutdown
// until they time out.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).pushPullNode"))
}
