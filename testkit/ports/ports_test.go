package ports

import (
	"net/netip"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// With ":0", the kernel would repeat a port among this many.
func TestReleasedPortIsNotGivenAgain(t *testing.T) {
	given := map[string]bool{}
	for range 200 {
		single := Listen()
		cluster, gossip := Pair()
		_, _ = single.Close(), cluster.Close()
		if netip.MustParseAddrPort(cluster.Addr().String()).Port()+1 != netip.MustParseAddrPort(gossip).Port() {
			t.Fatalf("%s does not follow %s", gossip, cluster.Addr())
		}
		forProgram, err := subprocess.FreeAddresses(1)
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range []string{Free(), single.Addr().String(), cluster.Addr().String(), gossip, forProgram[0]} {
			if given[a] {
				t.Fatalf("%s was given twice", a)
			}
			given[a] = true
		}
	}
}
