package intake

import (
	"net"
	"testing"
	"time"
)

// A replica with too many connections loses the one that was silent for longest. Others keep
// theirs, and all replicas that are not known share one place.
func TestLimiter(t *testing.T) {
	const most = 32
	c := &Limiter{Max: most, Known: func(id string) bool { return len(id) == 1 }}
	admit := func(id string) (g *LimitedConn, far net.Conn) {
		near, far := net.Pipe()
		return c.Admit(near, id), far
	}
	other, _ := admit("b")
	first, speaks := admit("a")
	var all []*LimitedConn
	for range most - 1 {
		g, _ := admit("a")
		all = append(all, g)
	}
	go func() { _, _ = speaks.Write([]byte("x")) }()
	if _, err := first.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if c.Len() != most+1 {
		t.Fatalf("%d connections", c.Len())
	}
	admit("a")
	open := func(g *LimitedConn) bool { return g.SetDeadline(time.Time{}) == nil }
	if c.Len() != most+1 || !open(other) || !open(first) || open(all[0]) || !open(all[1]) {
		t.Errorf("%d connections; another's %v, the one that spoke %v, the oldest %v, the second %v",
			c.Len(), open(other), open(first), open(all[0]), open(all[1]))
	}
	for n := range 3 * most {
		admit("stranger" + string(rune('a'+n)))
	}
	if c.Len() != 2*most+1 {
		t.Errorf("%d connections with strangers", c.Len())
	}
	c.Close()
	if c.Len() != 0 || len(c.groups) > 0 || open(first) {
		t.Errorf("%d connections are left", c.Len())
	}
}
