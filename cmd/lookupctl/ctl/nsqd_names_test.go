package ctl

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// A name copied from the output of one command works as the argument of another.
func TestDisplayedNamesAreAccepted(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes": ok(`{"producers":[
			{"broadcast_address":"n1","tcp_port":4150,"http_port":8080,"topics":["t"]},
			{"broadcast_address":"fd00::1","tcp_port":4150,"http_port":8080,"topics":["t"]}]}`),
		"POST /producer/drain":  ok(""),
		"POST /topic/tombstone": ok(""),
	})
	table := lookupctl(t, a, "nodes").stdout.String()
	for name, node := range map[string]string{"n1:4150": "n1:8080", "fd00::1:4150": "fd00::1:8080"} {
		if !strings.Contains(table, "\n"+name+" ") {
			t.Errorf("%s is not in\n%s", name, table)
		}
		for _, arg := range []string{name, node} {
			for _, command := range [][]string{{"drain", arg}, {"topic", "tombstone", "t", arg}} {
				out := lookupctl(t, a, command...).stdout.String()
				posts := a.asked(http.MethodPost)
				if !strings.Contains(out, name) || !strings.Contains(posts[len(posts)-1], url.QueryEscape(node)) {
					t.Errorf("%q printed %q after %q", command, out, posts)
				}
			}
		}
	}
}
