package netlab

import (
	"errors"
	"testing"
	"time"
)

func TestSlow(t *testing.T) {
	l, nodes := lab(t, "a", "b")
	a, b := nodes[0], nodes[1]
	start(t, b, "server82", serveAt+"=:82")
	address := l.NewAddress()
	if err := errors.Join(a.Move(l.NewAddress()), b.Move(address)); err != nil {
		t.Fatal(err)
	}
	inTime := func() error {
		if !responds(t, a, address) {
			return errors.New("no answer in time")
		}
		return nil
	}
	eventually(t, inTime)
	first, err1 := b.Slow(100, time.Minute)
	second, err2 := b.Slow(1<<20, time.Minute)
	if err := errors.Join(err1, err2, first()); err != nil {
		t.Fatal(err)
	}
	// The first packets fit into the burst allowance.
	eventually(t, func() error {
		if responds(t, a, address) {
			return errors.New("a slow node answers in time")
		}
		return nil
	})
	if !responds(t, a, b.IP) {
		t.Error("the clients' address was slowed down too")
	}
	if err := second(); err != nil {
		t.Fatal(err)
	}
	eventually(t, inTime)
}
