package port

import (
	"strings"
	"testing"
)

func TestDescribeForeign(t *testing.T) {
	for start, want := range map[string]string{
		"R\x01":    "",
		"J\x02":    "",
		"C\x03":    "",
		"P\x02":    "",
		"PO":       "HTTP",
		"GE":       "HTTP",
		"  ":       "nsqd",
		"\x16\x03": "TLS",
		"\x09\x00": "-gossip-address",
		"\xf4\x01": "-gossip-address",
		"a ":       "unknown protocol",
		"gE":       "unknown protocol",
		"Ge":       "unknown protocol",
		" V":       "unknown protocol",
		"\x16\x00": "-gossip-address",
	} {
		if got := describeForeign(start[0], start[1]); !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%q: %q, want %q", start, got, want)
		}
	}
}

// A cluster port is recognized even if it rejects the probe.
func TestClusterPortThatRejectsTheProbe(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		_, l := n.listen()
		go func() {
			if c, err := l.Accept(); err == nil {
				_, _ = readRequest(c)
				_ = sendReply(c, handshakeReply{Reason: "no"})
				_ = c.Close()
			}
		}()
		if _, ok := n.start(replica{id: "a"}).clusterPortAt(t.Context(), l.Addr().String()); !ok {
			t.Error("the port was not recognized")
		}
	})
}
