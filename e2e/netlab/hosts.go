package netlab

// etc is the directory whose files `ip netns exec` mounts over those in /etc.
const etc = "/etc/netns"

// SetHosts gives programs started from now on the node's name as their hostname, and hosts as their
// /etc/hosts.
func (n *Node) SetHosts(hosts string) error {
	n.named = true
	return n.etcFile("hosts", hosts)
}

// withHostname wraps a command line so that it runs with the node's hostname.
func (n *Node) withHostname(program string, args []string) (string, []string) {
	if !n.named {
		return program, args
	}
	const script = `hostname "$0" && exec "$@"`
	return "unshare", append([]string{"--uts", "sh", "-c", script, n.Name, program}, args...)
}
