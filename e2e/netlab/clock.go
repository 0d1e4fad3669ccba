package netlab

import (
	"fmt"
	"time"
)

// SetUptime runs programs started from now on in a time namespace whose monotonic clocks are ahead
// of the host's by the given amount.
func (n *Node) SetUptime(ahead time.Duration) { n.ahead = ahead }

// withUptime wraps a command line so that it runs with the node's monotonic clocks.
func (n *Node) withUptime(program string, args []string) (string, []string) {
	if n.ahead == 0 {
		return program, args
	}
	seconds := fmt.Sprint(int64(n.ahead.Seconds()))
	return "unshare", append([]string{"--time", "--monotonic", seconds, "--boottime", seconds, program}, args...)
}
