package environments

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestIPv6Only forms a cluster with default addresses on machines whose names resolve only to IPv6.
// Their IPv4 addresses, which the test itself uses, act like a container bridge on which the
// replicas cannot reach each other.
func TestIPv6Only(t *testing.T) {
	f := harness.NewFleet(t, 3)
	hosts := "127.0.0.1 localhost\n"
	var names []string
	for i, r := range f.Replicas {
		hosts += fmt.Sprintf("fd00::%d %s\n", i+1, r.Name())
		names = append(names, r.Name())
	}
	const script = `ip address add "fd00::$1/64" dev eth0 nodad || exit
for peer in $2; do ip route add unreachable "$peer"; done
exec "$0" -data-path "$3" -join "$4" -bootstrap-expect 3`
	for i, r := range f.Replicas {
		var peers []string
		for _, other := range f.Replicas {
			if other != r {
				peers = append(peers, other.IP)
			}
		}
		err := r.Node.SetHosts(hosts)
		if err == nil {
			r.Process, err = r.Node.Start("raftlookupd", "sh", "-c", script, f.Programs().Raftlookupd,
				fmt.Sprint(i+1), strings.Join(peers, " "), r.DataPath(), strings.Join(names, ","))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	await(t, "all vote", func() error { return f.AllVote(t.Context()) })
	status, err := f.Replicas[0].Get(t.Context(), "/cluster/status")
	if err != nil || !strings.Contains(string(status.Body), `"gossip":"[fd00::3]:4163"`) {
		t.Errorf("status %s, error %v", status.Body, err)
	}
}
