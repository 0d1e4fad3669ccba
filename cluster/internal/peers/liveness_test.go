package peers

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestDecideLiveness(t *testing.T) {
	now := time.Now()
	ago := func(seconds float64) time.Time { return now.Add(-time.Duration(seconds * float64(time.Second))) }
	responds, never, gone := gossipState{responds: true}, gossipState{}, gossipState{gone: ago(3)}
	for name, c := range map[string]struct {
		v      callResults
		gossip gossipState
		want   Liveness
	}{
		"it answers": {callResults{lastContact: ago(1)}, responds,
			Liveness{Alive, "healthy", time.Time{}}},
		"it answers, and gossip lags behind": {callResults{lastContact: ago(1)}, gone,
			Liveness{Alive, "healthy", time.Time{}}},
		"it answers, and gossip misses it": {callResults{lastContact: ago(1)},
			gossipState{gone: ago(6)}, Liveness{Alive, "not in gossip", time.Time{}}},
		"it answers, and gossip never saw it": {callResults{lastContact: ago(1)}, never,
			Liveness{Alive, "not in gossip", time.Time{}}},
		"nobody has asked, gossip hears it": {callResults{}, responds, Liveness{Alive, "healthy", time.Time{}}},
		"nobody has asked lately, gossip hears it": {callResults{lastContact: ago(60)}, responds,
			Liveness{Alive, "healthy", time.Time{}}},
		"nobody has asked lately, gossip misses it": {callResults{lastContact: ago(60)}, gone,
			Liveness{Unreachable, "gone", ago(3)}},
		"nobody has asked, gossip never saw it": {callResults{}, never,
			Liveness{Unreachable, "not seen", time.Time{}}},
		"killed a moment ago": {callResults{lastContact: ago(0.1), failingSince: ago(0.01), absent: true},
			never, Liveness{Dead, "gone", ago(0.01)}},
		"its port is closed, but it answers gossip": {callResults{lastContact: ago(60), failingSince: ago(50),
			absent: true},
			responds, Liveness{Unreachable, "does not answer", ago(50)}},
		"paused a moment ago": {callResults{lastContact: ago(1), failingSince: ago(0.9)},
			responds, Liveness{Unreachable, "does not answer", ago(0.9)}},
		"paused, and gossip misses it already": {callResults{lastContact: ago(9), failingSince: ago(8)},
			gone, Liveness{Unreachable, "does not answer", ago(8)}},
		"cut off or off for long": {callResults{lastContact: ago(11), failingSince: ago(10)},
			gone, Liveness{Dead, "gone", ago(10)}},
		"cut off for long, but not from gossip": {callResults{lastContact: ago(61), failingSince: ago(60)},
			responds, Liveness{Unreachable, "does not answer", ago(60)}},
		"asked late, the leader has missed it since": {callResults{
			lastContact:  ago(60),
			failingSince: ago(0.1),
			absent:       true,
			lost:         ago(40),
		}, gone, Liveness{Dead, "gone", ago(40)}},
		"asked late, gossip has missed it since": {callResults{lastContact: ago(60), failingSince: ago(0.1),
			absent: true},
			gone, Liveness{Dead, "gone", ago(3)}},
		"it has been back since it was called lost": {callResults{
			lastContact:  ago(5),
			failingSince: ago(1),
			absent:       true,
			lost:         ago(40),
		}, never, Liveness{Dead, "gone", ago(1)}},
	} {
		if got := decideLiveness(now, c.v, c.gossip); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestCallResults(t *testing.T) {
	start := time.Now()
	v := callResults{}.failed(start, Failure{}).failed(start.Add(1), Failure{Absent: true})
	if v.failingSince != start || !v.absent {
		t.Errorf("after two failures: %+v", v)
	}
	if v = v.failed(start.Add(2), Failure{}); v.absent {
		t.Error("the replica counts as absent although something listens at its address again")
	}
	if v = v.withResponse(start.Add(3)); v != (callResults{lastContact: start.Add(3)}) {
		t.Errorf("after a response: %+v", v)
	}
}

// A call that its caller has canceled is not recorded as a failure.
func TestCanceledCallIsNotRecorded(t *testing.T) {
	b := NewTable()
	b.AddAddress("id", "h:1")
	b.Failed("id", time.Now(), Failure{Err: fmt.Errorf("ask: %w", context.Canceled)})
	if v := b.Get("id").calls; !v.failingSince.IsZero() {
		t.Errorf("the replica counts as unresponsive: %+v", v)
	}
	if b.Failed("id", time.Now(),
		Failure{Err: fmt.Errorf("ask: %w", context.DeadlineExceeded)}); b.Get("id").calls.failingSince.IsZero() {
		t.Error("a call that timed out was not recorded as a failure")
	}
}

// After this process was suspended, a replica's silence is measured from zero again. A refused
// connection still counts.
func TestFailuresAcrossAPause(t *testing.T) {
	b := NewTable()
	b.Failed("silent", time.Now(), Failure{})
	b.Failed("absent", time.Now(), Failure{Absent: true})
	began := time.Now()
	b.Paused = func(since time.Time) bool { return !since.After(began) }
	b.SetLost("silent", true)
	began = time.Now()
	v := b.results("silent")
	if l := decideLiveness(time.Now().Add(deadAfterSilence/2), v, gossipState{gone: began}); !l.Since.After(began) {
		t.Error("the silence is as old as before")
	}
	if v := b.results("absent"); v.failingSince.After(began) {
		t.Error("a pause reset the failure time of an absent replica")
	}
}

func TestWhyNotDead(t *testing.T) {
	now := time.Now()
	for state, want := range map[State]string{Alive: "ask it to leave", Unreachable: "(4s so far)", Dead: ""} {
		if got := (Liveness{State: state, Since: now.Add(-4 * time.Second)}).WhyNotDead(now); !strings.Contains(got,
			want) ||
			(got == "") != (want == "") {
			t.Errorf("%v: %q, want %q", state, got, want)
		}
	}
}

func TestMayBeDead(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	for name, c := range map[string]struct {
		calls callResults
		want  bool
	}{
		"never called":              {callResults{}, false},
		"answers":                   {callResults{lastContact: now}, false},
		"refuses connections":       {callResults{failingSince: now, absent: true}, true},
		"does not answer":           {callResults{failingSince: ago(deadAfterSilence - time.Second)}, false},
		"has not answered for long": {callResults{failingSince: ago(deadAfterSilence)}, true},
	} {
		if got := c.calls.mayBeDead(now); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestLateResponseDoesNotHideARejection(t *testing.T) {
	expired, keys := Failure{Why: diag.Expired}, Failure{Why: diag.KeyMismatch}
	silent, absent := Failure{Why: diag.Silent}, Failure{Why: diag.Silent, Absent: true}
	for name, c := range map[string]struct {
		calls []Failure // one per second
		want  string
	}{
		"a timeout after an expiry":  {[]Failure{expired, expired, silent}, diag.Expired},
		"a timeout after other keys": {[]Failure{keys, keys, silent}, diag.KeyMismatch},
		"lasting silence":            {[]Failure{keys, keys, silent, silent, silent, silent}, diag.Silent},
		"one broken handshake":       {[]Failure{{Why: diag.Certificate}, silent}, diag.Silent},
		"a rejection after silence":  {[]Failure{silent, silent, expired}, diag.Expired},
		"another rejection":          {[]Failure{expired, expired, keys}, diag.KeyMismatch},
		"the replica stops":          {[]Failure{expired, expired, absent}, ""},
		"and then its machine":       {[]Failure{expired, expired, absent, silent}, diag.Silent},
	} {
		var results callResults
		now := time.Now()
		for _, f := range c.calls {
			now = now.Add(time.Second)
			results = results.failed(now, f)
		}
		if got := results.failureReason(now); got != c.want {
			t.Errorf("%s: the reason is %q, want %q", name, got, c.want)
		}
	}
}
