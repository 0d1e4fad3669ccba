package startfiles

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/systemd"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// silentDNS is a network on which every lookup times out.
type silentDNS struct{ host.Network }

var errSilentDNS = &net.DNSError{Err: "timeout", IsTimeout: true}

func (silentDNS) Listen(string, string) (net.Listener, error) { return nil, errSilentDNS }

func (silentDNS) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return nil, errSilentDNS
}

func TestAnOutageOfDNSIsOnlyAWarning(t *testing.T) {
	cfg, err := config.Parse([]string{"-cluster-address=a:1", "-gossip-advertise-address=b"}, nil, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	errs, warnings := CheckMachine(host.Host{Network: silentDNS{}}, config.Source{Service: &systemd.Service{}}, cfg)
	if said := strings.Join(warnings, "\n"); len(errs) > 0 || !strings.Contains(said, "cannot listen on a:1") ||
		!strings.Contains(said, "b does not resolve") {
		t.Errorf("errors %v, warnings %s", errs, said)
	}
}
