package httpapi

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// An nsqd that advertises a hostname is located by its connections, whichever of them is the newest.
func TestNsqdKeepsTheZoneOfAnyConnection(t *testing.T) {
	s, f := placedServer(t)
	connect := func(from string) uint64 {
		session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{
			RemoteAddress:    from + ":5000",
			BroadcastAddress: "web1",
			TCPPort:          4150,
		}))
		f.apply(t, fsm.Register(session, "t", ""))
		return session
	}
	want := func(when, inA, inB string) {
		t.Helper()
		for _, path := range []string{"/lookup?topic=t", "/lookup?topic=*", "/publishers?topic=t", "/publishers?"} {
			for client, want := range map[string]string{"10.1.7.7": inA, "10.2.7.7": inB} {
				if got := hostsIn(t, askFrom(s, client, "GET "+path+"&nearest=1", "")); got != want {
					t.Errorf("%s, %s from %s: %s, want %s", when, path, client, got, want)
				}
			}
		}
	}
	inA := connect("10.1.0.9")
	connect("127.0.0.1")
	want("with a newer connection over loopback", "10.1.0.1,web1", "10.2.0.1")
	inB := connect("10.2.0.9")
	want("with connections from both zones", "10.1.0.1,web1", "10.2.0.1,web1")
	f.apply(t, fsm.CloseSession(inA))
	want("without the connection from zone a", "10.1.0.1", "10.2.0.1,web1")
	f.apply(t, fsm.CloseSession(inB))
	want("with only the connection over loopback", "10.1.0.1,web1", "10.2.0.1,web1")

	const path = "GET /lookup?topic=t&zone=a&nearest=2"
	if got := hostsIn(t, askFrom(s, "192.0.2.1", path, "")); got != "10.1.0.1,10.2.0.1,web1" {
		t.Errorf("an nsqd without a zone counts toward nearest: %s", got)
	}
}

// The end of an older connection that never registered the topic does not modify the topic, so it
// must not decide a response that one replica may have cached and another not.
func TestCachedAndFreshNearestLookupsAgree(t *testing.T) {
	var bodies []string
	for _, isCached := range []bool{false, true} {
		s, f := placedServer(t)
		lookup := func() string { return askFrom(s, "10.2.7.7", "GET /lookup?topic=t&nearest=1", "").Body.String() }
		older := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{RemoteAddress: "10.1.0.9:1", BroadcastAddress: "web1"}))
		newer := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{RemoteAddress: "127.0.0.1:1", BroadcastAddress: "web1"}))
		f.apply(t, fsm.Register(newer, "t", ""))
		if isCached {
			lookup()
		}
		f.apply(t, fsm.CloseSession(older))
		bodies = append(bodies, lookup())
	}
	if bodies[0] != bodies[1] {
		t.Errorf("fresh %s\ncached %s", bodies[0], bodies[1])
	}
}
