package fsm

import (
	"errors"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

func TestDrainRetiresAnNsqdThatLeftInTheSameEntry(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	a := l.journal("a")
	if o := a.send(CloseSession(a.identify(nsqd("h"))), Drain("h:4151", "")); o.Result(o.Last) != nil {
		t.Error(o.Result(o.Last))
	}
}

func TestDrainRetiresADepartedNsqd(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	a := l.journal("a")
	info := ProducerInfo{Hostname: "nsqd-0", BroadcastAddress: "10.0.0.1", TCPPort: 4150, HTTPPort: 8080}
	a.send(CloseSession(a.identify(info)))
	l.r = restored(t, snapshot(t, l.r.State()))
	left := l.r.State().History(history.Filter{Kind: history.NsqdDisconnected})
	if len(left) != 1 || left[0].Nsqd != (history.NsqdDetails{Hostname: "nsqd-0", HTTPPort: 8080}) {
		t.Fatalf("after a snapshot: %+v", left)
	}

	if err := a.result(Drain("10.0.0.1:4151", "")); !errors.Is(err, ErrNodeUnknown) {
		t.Errorf("another port: %v", err)
	}
	for _, name := range []string{"10.0.0.1:8080", "10.0.0.1:4150"} {
		if err := a.result(Drain(name, "")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	retired := l.r.State().History(history.Filter{Kind: history.NsqdDrained, Producer: "10.0.0.1:4150"})
	if len(retired) != 2 {
		t.Errorf("history: %+v", retired)
	}

	if err := a.result(Undrain("10.0.0.1:8080")); !errors.Is(err, ErrNodeUnknown) {
		t.Errorf("undrain: %v", err)
	}

	a.identify(info)
	if err := a.result(Drain("10.0.0.1:4150", "")); !errors.Is(err, ErrNodeUnknown) {
		t.Errorf("the TCP port of an nsqd that is back: %v", err)
	}
	wantPublishers(t, l.r, "", "10.0.0.1")
}
