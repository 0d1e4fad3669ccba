package ctl

import (
	"fmt"
	"net"
	"testing"
)

// Behind a load balancer all replicas announce one HTTP address. Asking there would compare a
// replica with whichever one the balancer picks, possibly itself.
func TestVerifyBypassesASharedAddress(t *testing.T) {
	r2 := serve(t, routes{"GET /cluster/fingerprint": printed("x")})
	host, port, _ := net.SplitHostPort(r2.host())
	shared := net.JoinHostPort("127.0.0.2", port)
	status := fmt.Sprintf(`{"name":"r1","id":"1","registry":{"index":7},"members":[
		{"name":"r1","id":"1","role":"leader","alive":true,"addresses":{"http":%[1]q}},
		{"name":"r2","id":"2","role":"voter","alive":true,"addresses":{"http":%[1]q,"cluster":%[2]q}}]}`,
		shared, net.JoinHostPort(host, "4162"))
	r1 := serve(t, routes{
		"GET /cluster/fingerprint": printed("f"),
		"GET /cluster/status":      ok(status),
	})
	lookupctl(t, r1, "verify").want(t, 1,
		"NAME  INDEX  FINGERPRINT  VERDICT\nr1    7      f            same\nr2    7      x            differs\n",
		"lookupctl: not all agree at index 7: r2 (differs); "+
			"stop the replica that differs, save its log for a bug report, and restart it with an empty data path\n")
}
