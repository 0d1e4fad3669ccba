package netlab

// etc is the directory for per-namespace files, which `ip netns exec` mounts over the files in
// /etc.
const etc = "/etc/netns"

// SetHosts sets the content of /etc/hosts for the programs that are started from now on. Those
// programs also get the node's name as their hostname.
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
