package netlab

import (
	"errors"
	"testing"
	"time"
)

func TestDistance(t *testing.T) {
	l, _ := lab(t)
	const oneWay = 20 * time.Millisecond
	var far []*Node
	for _, name := range []string{"a", "b"} {
		n, err := l.Add(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Distance(n, oneWay); err != nil {
			t.Fatal(err)
		}
		start(t, n, "server82", serveAt+"=:82")
		far = append(far, n)
	}
	for _, n := range far {
		eventually(t, func() error {
			begin := time.Now()
			if !responds(t, far[0], n.IP) {
				return errors.New("no answer in time")
			}
			took, roundTrips := time.Since(begin), 2 // one to connect, one for the request
			if want := time.Duration(roundTrips) * 4 * oneWay; n != far[0] && took < want {
				t.Errorf("a response took %v, want %v", took, want)
			}
			return nil
		})
	}
}
