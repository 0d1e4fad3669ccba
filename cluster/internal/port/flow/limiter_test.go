package flow

import (
	"net"
	"testing"
	"time"
)

// A replica with too many connections loses the one that has been idle longest. Other replicas keep
// theirs, and all unknown replicas share one limit.
func TestLimiter(t *testing.T) {
	const limit = 32
	l := &Limiter{Max: limit, Known: func(id string) bool { return len(id) == 1 }}
	admit := func(id string) (c *LimitedConn, far net.Conn) {
		near, far := net.Pipe()
		return l.Admit(near, id), far
	}
	other, _ := admit("b")
	first, far := admit("a")
	var all []*LimitedConn
	for range limit - 1 {
		c, _ := admit("a")
		all = append(all, c)
	}
	go func() { _, _ = far.Write([]byte("x")) }()
	if _, err := first.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if l.Len() != limit+1 {
		t.Fatalf("%d connections", l.Len())
	}
	admit("a")
	open := func(c *LimitedConn) bool { return c.SetDeadline(time.Time{}) == nil }
	if l.Len() != limit+1 || !open(other) || !open(first) || open(all[0]) || !open(all[1]) {
		t.Errorf("%d connections; open: the other replica's %v, the active one %v, the oldest %v, the second %v",
			l.Len(), open(other), open(first), open(all[0]), open(all[1]))
	}
	for n := range 3 * limit {
		admit("stranger" + string(rune('a'+n)))
	}
	if l.Len() != 2*limit+1 {
		t.Errorf("%d connections with strangers", l.Len())
	}
	l.Close()
	if l.Len() != 0 || len(l.groups) > 0 || open(first) {
		t.Errorf("%d connections are left", l.Len())
	}
}
