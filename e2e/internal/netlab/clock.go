package netlab

import (
	"fmt"
	"time"
)

// SetUptime shifts the monotonic clocks of the programs that are started from now on. They run in a
// time namespace that is ahead of the host by the given amount.
func (n *Node) SetUptime(ahead time.Duration) { n.ahead = ahead }

// withUptime wraps a command line so that it runs with the node's monotonic clocks.
func (n *Node) withUptime(program string, args []string) (string, []string) {
	if n.ahead == 0 {
		return program, args
	}
	seconds := fmt.Sprint(int64(n.ahead.Seconds()))
	return "unshare", append([]string{"--time", "--monotonic", seconds, "--boottime", seconds, program}, args...)
}
