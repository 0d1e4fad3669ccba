package connset

import (
	"testing"
)

// conn counts how often it was closed.
type conn struct{ closed int }

func (c *conn) Close() error {
	c.closed++
	return nil
}

func isDrained(s *Set[*conn]) bool {
	select {
	case <-s.Drained():
		return true
	default:
		return false
	}
}

func TestClose(t *testing.T) {
	var s Set[*conn]
	a, b, late := &conn{}, &conn{}, &conn{}
	if !s.Add(a) || !s.Add(b) || s.Len() != 2 {
		t.Fatalf("%d connections after two were added", s.Len())
	}
	s.CloseIf(func(c *conn) bool { return c == a })
	if a.closed != 1 || b.closed != 0 || s.Len() != 2 {
		t.Errorf("CloseIf closed a %d times and b %d times, and left %d", a.closed, b.closed, s.Len())
	}
	s.Remove(a)
	s.Remove(a)
	s.Close()
	if a.closed != 1 || b.closed != 1 {
		t.Errorf("Close closed a, which was removed, %d times, and b %d times", a.closed, b.closed)
	}
	if s.Add(late) || s.Len() != 1 {
		t.Errorf("a closed set took a connection")
	}
	if isDrained(&s) {
		t.Errorf("drained while b is open")
	}
	s.Remove(b)
	s.Remove(b)
	s.Close()
	if !isDrained(&s) {
		t.Errorf("not drained when all connections are gone")
	}
}

func TestSeal(t *testing.T) {
	var s Set[*conn]
	a := &conn{}
	s.Add(a)
	s.Remove(a)
	if isDrained(&s) {
		t.Error("drained although the set is not sealed")
	}
	s.Add(a)
	s.Seal()
	if a.closed != 0 || s.Add(&conn{}) || isDrained(&s) {
		t.Error("Seal closed, admitted or dropped a connection")
	}
	s.Remove(a)
	if !isDrained(&s) {
		t.Error("not drained when the last connection is gone")
	}
}

func TestCloseOfAnEmptySet(t *testing.T) {
	var s Set[*conn]
	s.Close()
	if !isDrained(&s) {
		t.Error("an empty set is not drained")
	}
}
