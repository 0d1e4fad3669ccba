package tlsclients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		record := func(ip, path, host string) {
			r := request(ip, "Go-http-client/1.1", path)
			r.Host = host
			tracker.RecordPlain(r)
		}
		record("10.0.0.1", "/lookup", "balancer")
		record("10.0.0.1", "/lookup", "[2001:db8::1]:4161")
		time.Sleep(time.Second)
		for i := range 3 * MaxPlain {
			record(fmt.Sprint("10.0.1.", i), "/lookup", "lookup1:4161")
		}
		record("10.0.0.2", "/channels", "broadcast:4161")
		for _, invalid := range []string{"", "a&b", "a:http", strings.Repeat("a", 300)} {
			record("10.0.0.1", "/lookup", invalid)
		}
		want := []api.PlainHost{
			{Host: "lookup1:4161"},
			{Host: "[2001:db8::1]:4161", AgoMS: 1000},
			{Host: "balancer", AgoMS: 1000},
		}
		if got := tracker.Hosts(); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		for i := range 3 * maxHosts {
			record("10.0.0.1", "/lookup", fmt.Sprint("h", i))
		}
		if got := tracker.Hosts(); len(got) != maxHosts || got[0].Host != fmt.Sprint("h", 3*maxHosts-1) {
			t.Errorf("after many hosts: %v", got)
		}
		time.Sleep(PlainRetention + time.Second)
		if got := tracker.Hosts(); len(got) > 0 {
			t.Errorf("after a day: %v", got)
		}
	})
}

func TestHostsOfRedirectedClients(t *testing.T) {
	for _, c := range []struct {
		agent, path string
		recorded    bool
	}{
		{"Go-http-client/1.1", "/lookup", true},
		{"Go-http-client/1.1", "/channels", false},
		{"curl/8.5.0", "/lookup", false},
	} {
		var tracker Tracker
		r := request("10.0.0.1", c.agent, c.path)
		r.Host = "balancer"
		if tracker.RecordRedirect(r); (len(tracker.Hosts()) > 0) != c.recorded {
			t.Errorf("%+v: got %v", c, tracker.Hosts())
		}
	}
}
