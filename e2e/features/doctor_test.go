package features

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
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
	// finds waits for a finding of the given kind whose description mentions all the names.
	finds := func(kind string, names ...string) {
		t.Helper()
		harness.Eventually(t, harness.Timeout, func() error {
			out, failed := lead.TryLookupctl(t, "-o", "json", "doctor")
			var report struct{ Findings []api.Finding }
			err := json.Unmarshal([]byte(out), &report)
			for _, f := range report.Findings {
				omits := func(name string) bool { return !strings.Contains(f.What, name) }
				if f.Kind == kind && !slices.ContainsFunc(names, omits) {
					return nil
				}
			}
			return errors.Join(fmt.Errorf("no finding %s about %v in %s", kind, names, out), failed, err)
		})
	}
	says("0 problems, 0 warnings", "doctor")

	n := harness.StartNsqdFor(t, others[0].TCP)
	says("1 nsqd is not connected to another replica: "+n.TCP, "can-restart", others[0].Name)
	says("is safe to stop", "can-restart", others[0].Name, "--single")
	says("is safe to stop", "can-restart", others[1].Name)

	for i, host := range []string{"web1", "web2"} {
		conn, err := nsqdconn.Open(c.Replicas[i].TCP)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Identify(strings.Replace(nsqdconn.Identity("twice", 4150, 4151), `"hostname":"twice"`,
			`"hostname":"`+host+`"`, 1)); err != nil {
			t.Fatal(err)
		}
		// Until its first PING, a second connection could just be the same nsqd moving.
		if _, err := conn.Command("PING"); err != nil {
			t.Fatal(err)
		}
	}
	finds(diag.NsqdAddress, "twice:4150", "web1", "web2")

	_ = others[1].Cmd.Process.Signal(syscall.SIGKILL)
	finds(diag.Down, others[1].Name)
	says("without it 1 voter is healthy, but quorum needs 2", "can-restart", others[0].Name)
}
