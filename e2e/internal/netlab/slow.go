package netlab

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// Slow limits the node's bandwidth to the given rate in bytes per second, until the returned
// function is called. The limit applies only to traffic for addresses that Move has assigned. A
// packet is dropped if it would be queued for longer than the given duration. If calls overlap, the
// first call's limit applies until all of them have been undone.
func (n *Node) Slow(rate int, most time.Duration) (end func() error, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	end = func() error {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.slowings--; n.slowings > 0 {
			return nil
		}
		return n.tc("qdisc delete dev eth0 root")
	}
	if n.slowings++; n.slowings > 1 {
		return end, nil
	}
	return end, errors.Join(
		// Unclassified traffic is not limited.
		n.tc("qdisc add dev eth0 root handle 1: htb"),
		n.tc("class add dev eth0 parent 1: classid 1:1 htb rate 10gbit"),
		n.tc(fmt.Sprintf("qdisc add dev eth0 parent 1:1 tbf rate %dbps burst 1600 latency %dms",
			rate, most.Milliseconds())),
		n.tc("filter add dev eth0 parent 1: protocol ip u32 match ip dst "+movedPrefix+".0.0/16 flowid 1:1"))
}

// tc runs the tc command in the node's namespace.
func (n *Node) tc(command string) error {
	out, err := exec.Command("tc", append([]string{"-n", n.namespace}, strings.Fields(command)...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("tc %s: %w: %s", command, err, strings.TrimSpace(string(out)))
	}
	return nil
}
