package port

import (
	"context"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// This test uses real sockets, to check that the operating system's error for a closed port is recognized.
func TestDialTCP(t *testing.T) {
	l := ports.Listen()
	p := startOn(t, host.Host{}, l, replica{id: "a"})
	c, err := p.dialTCP(t.Context(), p.address)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.dialTCP(canceled, p.address); err == nil {
		t.Error("dialed with a canceled context")
	}
	_ = l.Close()
	if _, err := p.dialTCP(t.Context(), p.address); !isAbsentAt(err) {
		t.Errorf("got error %v from a closed port", err)
	}
}

// When a SYN is lost, the next attempt connects sooner than TCP would retransmit it.
func TestRedialAfterALostSYN(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		from, to := n.start(replica{id: "a"}), n.start(replica{id: "b"})
		n.SetNormal(simnet.Link{Down: true})
		time.AfterFunc(redialInterval/2, func() { n.SetNormal(simnet.Link{}) })
		began := time.Now()
		from.mustDial(t, KindCall, to)
		if took := time.Since(began); took < redialInterval || took >= 2*redialInterval {
			t.Errorf("connected after %s", took)
		}
	})
}
