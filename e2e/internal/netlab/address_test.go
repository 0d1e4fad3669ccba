package netlab

import (
	"errors"
	"fmt"
	"testing"
)

// responds reports whether a request from the node to address gets a response.
func responds(t *testing.T, from *Node, address string) bool {
	t.Helper()
	p := start(t, from, "asker", askFor+"=http://"+address+":82/")
	<-p.Exited
	return p.Cmd.ProcessState.ExitCode() == 0
}

func TestMove(t *testing.T) {
	l, nodes := lab(t, "a", "b")
	a, b := nodes[0], nodes[1]
	start(t, b, "server82", serveAt+"=:82")
	eventually(t, func() error {
		if !responds(t, a, b.IP) {
			return errors.New("the server does not answer yet")
		}
		return nil
	})
	first, second := l.NewAddress(), l.NewAddress()
	for _, step := range []struct{ here, gone string }{{first, second}, {second, first}} {
		if err := b.Move(step.here); err != nil {
			t.Fatal(err)
		}
		// Retry, because a has cached that the address did not resolve.
		eventually(t, func() error {
			if b.PeerIP() != step.here || !responds(t, a, step.here) || !responds(t, a, b.IP) {
				return fmt.Errorf("no answer from %s or %s", step.here, b.IP)
			}
			return nil
		})
		if responds(t, a, step.gone) {
			t.Errorf("%s still responds", step.gone)
		}
	}
	heal, err := l.Cut(OneWay(b, a))
	if err != nil {
		t.Fatal(err)
	}
	if responds(t, a, second) {
		t.Error("a node that has moved cannot be partitioned")
	}
	if err := heal(); err != nil || !responds(t, a, second) {
		t.Error("still partitioned after healing", err)
	}
}
