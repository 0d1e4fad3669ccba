package reach

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// serveInfo serves /info of a fake nsqd at an address, and returns its port.
func serveInfo(t *testing.T, ip string, port int, info nsqdapi.Info) int {
	l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", ip, port))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/info" {
			_ = json.NewEncoder(w).Encode(info)
		} else {
			_, _ = fmt.Fprint(w, "0")
		}
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// An nsqd on a replica's machine connects from a loopback address, whichever address it listens on.
func TestLocalNsqdIsFoundWhereItListens(t *testing.T) {
	const source, broadcast = "127.41.0.1", "127.41.0.2"
	nsqd := nsqdapi.Info{Hostname: "here", BroadcastAddress: broadcast, TCPPort: 4150}
	neighbor := nsqdapi.Info{Hostname: "here", BroadcastAddress: source, TCPPort: 4150}
	balanced := nsqdapi.Info{Hostname: "elsewhere", BroadcastAddress: broadcast, TCPPort: 4150}
	for name, c := range map[string]struct {
		listening map[string]nsqdapi.Info
		isFound   bool
	}{
		"only at its broadcast address":       {map[string]nsqdapi.Info{broadcast: nsqd}, true},
		"beside an nsqd with the same ports":  {map[string]nsqdapi.Info{source: neighbor, broadcast: nsqd}, true},
		"only on loopback":                    {map[string]nsqdapi.Info{source: nsqd}, true},
		"a balancer at its broadcast address": {map[string]nsqdapi.Info{source: nsqd, broadcast: balanced}, true},
		"only the balancer responds":          {map[string]nsqdapi.Info{broadcast: balanced}, false},
		"only its neighbor responds":          {map[string]nsqdapi.Info{source: neighbor}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := Session{
				Nsqd:   fsm.ProducerInfo{Hostname: nsqd.Hostname, BroadcastAddress: broadcast, TCPPort: nsqd.TCPPort},
				Source: netip.MustParseAddr(source),
				Opened: time.Now(),
			}
			for ip, info := range c.listening {
				s.Nsqd.HTTPPort = serveInfo(t, ip, s.Nsqd.HTTPPort, info)
			}
			api, _, err := Rule{}.Reach(t.Context(), s)
			defer api.HTTP.CloseIdleConnections()
			found, _ := api.Info(t.Context(), HTTPAddress(s.Nsqd))
			if (err == nil) != c.isFound || (err == nil && found != nsqd) {
				t.Errorf("found %+v with error %v", found, err)
			}
		})
	}
}
