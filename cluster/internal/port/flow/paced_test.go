package flow

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestConnectionMayBeIdleBetweenMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			_, _ = far.Write([]byte("a"))
			time.Sleep(time.Hour)
			_, _ = far.Write([]byte("b"))
		}()
		r := NewPacedReader(near)
		r.Begin(time.Second)
		for range 2 {
			if _, err := r.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			r.End()
		}
	})
}
