package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// TestDoctor breaks a cluster, and expects lookupctl doctor to name each fault. can-restart must refuse a replica when
// an nsqd has no other one, and when the others would be no majority.
func TestDoctor(t *testing.T) {
	oursOnly(t)
	t.Parallel()
	c := newCluster(t, 3)
	lead := c.settle(t)
	var others []*replica
	for _, r := range c.replicas {
		if r != lead {
			others = append(others, r)
		}
	}
	says := func(want string, args ...string) {
		t.Helper()
		eventually(t, patience, func() error {
			out, err := lead.tryLookupctl(t, args...) // the error has what is on stderr
			if said := fmt.Sprint(out, err); !strings.Contains(said, want) {
				return fmt.Errorf("lookupctl %v says %q, want %q", args, said, want)
			}
			return nil
		})
	}
	says("0 problems, 0 warnings", "doctor")

	n := startNsqdFor(t, others[0].tcp)
	says("1 nsqd is not connected to another replica: "+n.tcp, "can-restart", others[0].name)
	says("may be stopped", "can-restart", others[0].name, "--single")
	says("may be stopped", "can-restart", others[1].name)

	for i, host := range []string{"web1", "web2"} {
		conn, err := open(c.replicas[i].tcp)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.identify(strings.Replace(identity("twice", 4150, 4151), `"hostname":"twice"`,
			`"hostname":"`+host+`"`, 1)); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.command("PING"); err != nil { // an nsqd that has just connected may only have moved
			t.Fatal(err)
		}
	}
	says("nsqds on several machines announce the same address twice:4150: web1 (", "doctor")

	_ = others[1].Cmd.Process.Signal(syscall.SIGKILL)
	says(others[1].name+" is down", "doctor")
	says("without it 1 voter is healthy, and changes need 2", "can-restart", others[0].name)
}
