package nsqds

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// The timer probes again and again, and a lookupd logs each connection that ends with a reset.
func TestProbeClosesCleanly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simnet.New(1).Add("machine", "10.0.0.1").Host()
		l, err := h.Listen("tcp", ":4160")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()
		f := &Fleet{Host: h, Lookupd: &client.Client{Timeout: time.Minute}}
		found := make(chan presence, 1)
		go func() { found <- f.probe(t.Context(), "10.0.0.1:4160") }()
		lookupd, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = lookupd.Close() }()
		_, _ = io.WriteString(lookupd, "\x00\x00\x00\x02OK")
		if sent, err := io.ReadAll(lookupd); err != nil || string(sent) != "  V1PING\n" {
			t.Errorf("the lookupd reads %q, error %v", sent, err)
		}
		if got := <-found; got != answers {
			t.Errorf("the probe finds %v", got)
		}
	})
}
