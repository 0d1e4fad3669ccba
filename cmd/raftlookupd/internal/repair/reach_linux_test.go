package repair

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// serveInfo serves /info of a fake nsqd at an address, and returns its port. The start time tells the nsqds apart.
func serveInfo(t *testing.T, ip string, port int, hostname string, started int64) int {
	l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", ip, port))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/info" {
			_, _ = fmt.Fprint(w, "0")
			return
		}
		_, _ = fmt.Fprintf(w, `{"version":"1.3.0","hostname":%q,"tcp_port":4150,"start_time":%d}`, hostname, started)
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// An nsqd on a replica's machine connects from a loopback address, whichever address it listens on.
func TestLocalNsqdIsFoundWhereItListens(t *testing.T) {
	const (
		source, broadcast     = "127.41.0.1", "127.41.0.2"
		atSource, atBroadcast = 1, 2
	)
	for name, c := range map[string]struct {
		// These are the hostnames of the nsqds at the two addresses, or "" for none.
		source, broadcast string
		want              int64
	}{
		"only at its broadcast address":           {"", "here", atBroadcast},
		"beside an nsqd with the same ports":      {"here", "here", atBroadcast},
		"only on loopback":                        {"here", "", atSource},
		"a balancer at its broadcast address":     {"here", "elsewhere", atSource},
		"behind a balancer that leads to another": {"", "elsewhere", 0},
	} {
		t.Run(name, func(t *testing.T) {
			port := 0
			if c.source != "" {
				port = serveInfo(t, source, port, c.source, atSource)
			}
			if c.broadcast != "" {
				port = serveInfo(t, broadcast, port, c.broadcast, atBroadcast)
			}
			s := &session{
				repairer: New(Config{}),
				nsqd:     fsm.ProducerInfo{Hostname: "here", BroadcastAddress: broadcast, TCPPort: 4150, HTTPPort: port},
				source:   netip.MustParseAddr(source),
				opened:   time.Now(),
			}
			api, info, err := s.reach(t.Context(), nil)
			api.HTTP.CloseIdleConnections()
			if (err == nil) != (c.want > 0) || (err == nil && info.StartTime != c.want) {
				t.Errorf("found nsqd %d with error %v, want nsqd %d", info.StartTime, err, c.want)
			}
		})
	}
}
