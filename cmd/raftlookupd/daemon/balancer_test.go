package daemon

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
)

// Load balancers check a port by connecting to it. These are the bytes of HAProxy 2.6 for a server
// with send-proxy and with send-proxy-v2, those of other releases, and none.
var checks = map[string]string{
	"its own address":  "PROXY TCP4 127.0.0.1 127.0.0.1 45374 4160\r\n",
	"version 1, local": "PROXY UNKNOWN\r\n",
	"version 2, local": "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00",
	"no header":        "",
}

func TestChecksOfBalancersAreNotRefused(t *testing.T) {
	for _, proxies := range [][]string{nil, {"127.0.0.0/8"}} {
		c := testConfig(t, "r1")
		c.Security.AllowNsqd, c.Security.ProxyProtocolFrom = []string{"10.0.0.0/8"}, proxies
		r := start(t, c)
		for name, header := range checks {
			if header != "" && proxies == nil {
				continue // it is no header for such a port
			}
			if answer := r.sent(header); answer != "" {
				t.Errorf("%s, proxies %v: the answer to a check is %q", name, proxies, answer)
			}
			if refused := r.counters.List(); len(refused) > 0 {
				t.Fatalf("%s, proxies %v: a check counts as %v", name, proxies, refused[0].Values)
			}
		}
		for name, header := range checks {
			if (header == "") != (proxies == nil) {
				continue
			}
			before := r.refused("TCP", "allow-nsqd")
			if answer := r.sent(header + "  V1PING\n"); !strings.Contains(answer, "E_UNAVAILABLE") ||
				r.refused("TCP", "allow-nsqd") != before+1 {
				t.Errorf("%s, proxies %v: an nsqd of another network gets %q", name, proxies, answer)
			}
		}
	}
}

// sent sends a text to the port for nsqds, ends the sending side, and returns the answer.
func (r *running) sent(text string) string {
	r.t.Helper()
	nc, err := net.Dial("tcp", r.Addresses().TCP)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	if _, err := io.WriteString(nc, text); err == nil {
		err = nc.(*net.TCPConn).CloseWrite()
		if err != nil && !errors.Is(err, net.ErrClosed) {
			r.t.Log(err) // the replica may have closed it first
		}
	}
	answer, _ := io.ReadAll(nc)
	return string(answer)
}
