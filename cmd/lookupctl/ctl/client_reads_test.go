package ctl

import (
	"net/http"
	"testing"
)

const (
	producersJSON = `"producers":[` +
		`{"remote_address":"10.0.0.2:5","hostname":"n2","broadcast_address":"n2","tcp_port":4150,"http_port":4151,` +
		`"version":"1.3.0"},` +
		`{"remote_address":"10.0.0.1:5","hostname":"n1","broadcast_address":"n1","tcp_port":4150,"http_port":4151,` +
		`"version":"1.3.0","topology_zone":"z","topology_region":"r"}]`
	nodesJSON = `{"producers":[` +
		`{"remote_address":"10.0.0.2:5","hostname":"n2","broadcast_address":"n2","tcp_port":4150,"http_port":4151,` +
		`"version":"1.3.0","tombstones":[false,true],"topics":["t2","t1"]},` +
		`{"remote_address":"10.0.0.1:5","hostname":"n1","broadcast_address":"n1","tcp_port":4150,"http_port":4151,` +
		`"version":"1.3.0","tombstones":[],"topics":[]}]}`
)

func TestReads(t *testing.T) {
	a := serve(t, routes{
		"GET /topics":            ok(`{"topics":["b","a#ephemeral"]}`),
		"GET /channels?topic=t":  ok(`{"channels":["y","x"]}`),
		"GET /channels?topic=t0": ok(`{"channels":[]}`),
		"GET /lookup?topic=t":    ok(`{"channels":["y","x"],` + producersJSON + `}`),
		"GET /lookup?topic=t0":   ok(`{"channels":[],"producers":[]}`),
		"GET /lookup":            reply(http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`),
		"GET /nodes":             ok(nodesJSON),
	})
	for _, c := range []struct {
		args           []string
		code           int
		stdout, stderr string
	}{
		{[]string{"topics"}, 0, "a#ephemeral\nb\n", ""},
		{[]string{"-o", "json", "topics"}, 0, `{"topics":["a#ephemeral","b"]}` + "\n", ""},
		{[]string{"channels", "t"}, 0, "x\ny\n", ""},
		{[]string{"channels", "t", "-o", "json"}, 0, `{"topic":"t","channels":["x","y"]}` + "\n", ""},
		{[]string{"channels", "t0"}, 0, "", ""},
		{[]string{"-o", "json", "channels", "t0"}, 0, `{"topic":"t0","channels":[]}` + "\n", ""},
		{[]string{"lookup", "t"}, 0, `Topic     t
Channels  x, y

NODE     HTTP PORT  HOSTNAME  VERSION  ZONE  REGION  REMOTE ADDRESS
n1:4150  4151       n1        1.3.0    z     r       10.0.0.1:5
n2:4150  4151       n2        1.3.0    -     -       10.0.0.2:5
`, ""},
		{[]string{"-o", "json", "lookup", "t0"}, 0, `{"topic":"t0","channels":[],"producers":[]}` + "\n", ""},
		{[]string{"lookup", "nope"}, 1, "",
			"lookupctl: http://a returned TOPIC_NOT_FOUND: topic nope does not exist; topics: a#ephemeral, b\n"},
		{[]string{"nodes"}, 0, `NODE     HTTP PORT  HOSTNAME  VERSION  ZONE  REGION  REMOTE ADDRESS  TOPICS
n1:4150  4151       n1        1.3.0    -     -       10.0.0.1:5      -
n2:4150  4151       n2        1.3.0    -     -       10.0.0.2:5      t1 (tombstoned), t2
`, ""},
		{[]string{"-o", "json", "nodes"}, 0, `{"producers":[` +
			`{"node":"n1:4151","remote_address":"10.0.0.1:5","hostname":"n1","broadcast_address":"n1",` +
			`"tcp_port":4150,"http_port":4151,"version":"1.3.0","topology_zone":"","topology_region":"",` +
			`"topics":[]},` +
			`{"node":"n2:4151","remote_address":"10.0.0.2:5","hostname":"n2","broadcast_address":"n2",` +
			`"tcp_port":4150,"http_port":4151,"version":"1.3.0","topology_zone":"","topology_region":"",` +
			`"topics":[{"name":"t1","tombstoned":true},{"name":"t2","tombstoned":false}]}],"conflicts":[],` +
			`"drained":[]}` + "\n", ""},
	} {
		lookupctl(t, a, c.args...).want(t, c.code, c.stdout, c.stderr)
	}
}
