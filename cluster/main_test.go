package cluster

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	flag.Parse()
	// Syncs to a real disk would dominate the run time of the tests. So would the
	// default pace of garbage collection, because the heap is small. Benchmarks are meant to include both.
	if flag.Lookup("test.bench").Value.String() == "" {
		debug.SetGCPercent(400)
		if dir, err := os.MkdirTemp("/dev/shm", "raftlookupd-"); err == nil {
			_ = os.Remove(dir)
			_ = os.Setenv("TMPDIR", "/dev/shm")
		}
	}
	// memberlist's Shutdown does not wait for its probes, which outlive a benchmark until they time out.
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).pushPullNode"))
}
