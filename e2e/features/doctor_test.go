package features

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// TestDoctor injects faults and checks that `lookupctl doctor` reports each one. can-restart must
// reject a replica that is an nsqd's only one, or that the quorum depends on.
func TestDoctor(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	c := harness.NewCluster(t, 3)
	lead := c.WaitForLeader(t)
	var others []*harness.Replica
	for _, r := range c.Replicas {
		if r != lead {
			others = append(others, r)
		}
	}
	says := func(want string, args ...string) {
		t.Helper()
		harness.Eventually(t, harness.Timeout, func() error {
			out, err := lead.TryLookupctl(t, args...) // err includes stderr
			if said := fmt.Sprint(out, err); !strings.Contains(said, want) {
				return fmt.Errorf("lookupctl %v says %q, want %q", args, said, want)
			}
			return nil
		})
	}
	says("0 problems, 0 warnings", "doctor")

	n := harness.StartNsqdFor(t, others[0].TCP)
	says("1 nsqd is not connected to another replica: "+n.TCP, "can-restart", others[0].Name)
	says("is safe to stop", "can-restart", others[0].Name, "--single")
	says("is safe to stop", "can-restart", others[1].Name)

	for i, host := range []string{"web1", "web2"} {
		conn, err := harness.Open(c.Replicas[i].TCP)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Identify(strings.Replace(harness.Identity("twice", 4150, 4151), `"hostname":"twice"`,
			`"hostname":"`+host+`"`, 1)); err != nil {
			t.Fatal(err)
		}
		// Until its first PING, a second connection could just be the same nsqd moving.
		if _, err := conn.Command("PING"); err != nil {
			t.Fatal(err)
		}
	}
	says("nsqds on different machines advertise the same address: twice:4150 is claimed by web1 (", "doctor")

	_ = others[1].Cmd.Process.Signal(syscall.SIGKILL)
	says(others[1].Name+" is down", "doctor")
	says("without it 1 voter is healthy, but quorum needs 2", "can-restart", others[0].Name)
}
