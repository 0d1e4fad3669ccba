package fsm

import (
	"fmt"
	"strings"
	"testing"
)

func TestConflicts(t *testing.T) {
	l := newTape(t)
	a, b := l.journal("a"), l.journal("b")
	from := func(host string) ProducerInfo {
		info := nsqd("nsqd")
		info.Hostname = host
		return info
	}
	want := func(when, want string) {
		t.Helper()
		got := ""
		for _, c := range l.r.State().Conflicts() {
			got += c.Producer.String()
			for _, claim := range c.Claims {
				got += fmt.Sprintf(" %s/%s", claim.Info.Hostname, claim.Session.Replica)
			}
		}
		if got != want {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	one := a.identify(from("m1"))
	again := b.identify(from("m1"))
	a.send(Settle(one))
	b.send(Settle(again))
	want("an nsqd that knows two replicas", "")
	other := b.identify(from("m2"))
	want("another machine connects", "")
	b.send(Settle(other))
	want("it has sent a PING", "nsqd:4150 m1/a m2/b")
	b.send(SetActive(other, false))
	want("it is silent", "")
	b.send(SetActive(other, true))
	want("it is back", "nsqd:4150 m1/a m2/b")
	l.decide(LoseReplica("b", 1))
	want("its replica is lost", "")
	clone := from("m1")
	clone.RemoteAddress = "10.0.0.9:1"
	a.send(Settle(a.identify(clone)))
	want("a machine has the same hostname", "nsqd:4150 m1/a m1/a")
	l.decide(LoseReplica("a", 1))
	want("both are orphans", "")
}

func TestOneReplicaUnderTwoNamesIsNoConflict(t *testing.T) {
	for sessions, want := range map[string]int{
		"a=10.0.0.1 a=10.0.0.1":                       0,
		"a=10.0.0.1 b=10.0.0.2":                       0,
		"a=[::1] a=[fd00::1]":                         0,
		"a=127.0.0.1 a=10.0.0.1":                      0,
		"a=127.0.0.1 a=[::1]":                         0,
		"a=10.0.0.1 a=[fd00::1]":                      0,
		"a=10.0.0.1 a=192.168.0.1 b=10.0.0.1":         0,
		"a=10.0.0.1 a=10.0.0.2":                       1,
		"a=10.0.0.1 a=10.0.0.2 b=10.0.0.1 b=10.0.0.2": 1,
	} {
		l := newTape(t)
		a, b := l.journal("a"), l.journal("b")
		for session := range strings.FieldsSeq(sessions) {
			replica, ip, _ := strings.Cut(session, "=")
			j := a
			if replica == "b" {
				j = b
			}
			info := nsqd("nsqd")
			info.RemoteAddress = ip + ":50000"
			j.send(Settle(j.identify(info)))
		}
		if got := l.r.State().Conflicts(); len(got) != want {
			t.Errorf("%s: %d conflicts, want %d", sessions, len(got), want)
		}
	}
}
