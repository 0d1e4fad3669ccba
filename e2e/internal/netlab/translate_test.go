package netlab

import (
	"errors"
	"net"
	"testing"
)

// TestTranslate checks that a node behind a NAT reaches another only at its outer address, and is
// seen with its own outer address.
func TestTranslate(t *testing.T) {
	l, nodes := lab(t, "a", "b", "c")
	a, b, c := nodes[0], nodes[1], nodes[2]
	outer, err := l.Translate(a, b)
	if err != nil {
		t.Fatal(err)
	}
	start(t, b, "server82", serveAt+"=:82")
	eventually(t, func() error {
		if !responds(t, a, outer[1]) {
			return errors.New("no answer from the outer address")
		}
		return nil
	})
	if responds(t, a, b.IP) {
		t.Error("a reaches b at its inner address")
	}
	if !responds(t, c, b.IP) {
		t.Error("a node without NAT does not reach b")
	}
	var server net.Listener
	inside := inNamespace(b.namespace, func() { server, err = net.Listen("tcp", ":83") })
	if err := errors.Join(inside, err); err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	start(t, a, "asker", askFor+"=http://"+outer[1]+":83/")
	seen, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer seen.Close()
	if from, _, _ := net.SplitHostPort(seen.RemoteAddr().String()); from != outer[0] {
		t.Errorf("b sees a at %s, want %s", from, outer[0])
	}
}
