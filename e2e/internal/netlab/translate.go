package netlab

import (
	"bytes"
	"errors"
	"fmt"
)

// Translate puts each of the nodes behind a 1:1 NAT, as is common in clouds, and returns their
// outer addresses. From then on these nodes reach each other only at their outer addresses, and
// those addresses are not configured on any of the nodes' interfaces. Other nodes and Lab.Client
// still use Node.IP.
func (l *Lab) Translate(nodes ...*Node) (outer []string, err error) {
	var in, out, inner bytes.Buffer
	for _, n := range nodes {
		address := l.NewAddress()
		outer = append(outer, address)
		err = errors.Join(err, ip("-n", l.hub, "address", "add", address+"/32", "dev", "br0"))
		fmt.Fprintf(&in, "  ip daddr %s dnat to %s\n", address, n.IP)
		fmt.Fprintf(&out, "  ct status dnat ip saddr %s snat to %s\n", n.IP, address)
		fmt.Fprintf(&inner, "  iifname eth0 ip saddr %s drop\n", n.IP)
	}
	hub := &Node{Name: "hub", namespace: l.hub}
	const forward = "echo 1 > /proc/sys/net/ipv4/ip_forward; " +
		"for f in /proc/sys/net/ipv4/conf/*/send_redirects; do echo 0 > $f; done"
	if text, failed := hub.command("sh", "-c", forward).CombinedOutput(); failed != nil {
		err = errors.Join(err, fmt.Errorf("forward at the hub: %w: %s", failed, text))
	}
	err = errors.Join(err,
		hub.filter([]byte("table ip translated {\n chain in {\n  type nat hook prerouting priority dstnat;\n"+
			in.String()+
			" }\n chain out {\n  type nat hook postrouting priority srcnat;\n"+out.String()+" }\n}\n")))
	for _, n := range nodes {
		err = errors.Join(err,
			n.filter([]byte("table ip translated {\n chain in {\n  type filter hook input priority 0;\n"+
				inner.String()+" }\n}\n")))
	}
	return outer, err
}
