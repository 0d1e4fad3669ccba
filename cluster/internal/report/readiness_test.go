package report

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestReadiness(t *testing.T) {
	good := Readiness{CaughtUp: true, Isolation: 30 * time.Second}
	for want, spoil := range map[string]func(*Readiness){
		"":                                   func(*Readiness) {},
		"has not caught up since its start":  func(f *Readiness) { f.CaughtUp = false },
		"has not caught up since its start ": func(f *Readiness) { f.Age = -1 },
		"was removed from its cluster":       func(f *Readiness) { f.Removed = true },
		"cannot commit, and does not see all nsqds":    func(f *Readiness) { f.Aside, f.Isolated = true, true },
		"has been unable to commit for 30s":            func(f *Readiness) { f.Isolated, f.Overlay = true, true },
		"has left its cluster":                         func(f *Readiness) { f.Left, f.CaughtUp = true, false },
		"is refused by the cluster that it is to join": func(f *Readiness) { f.Rejected, f.CaughtUp = true, false },
		"its registry differs from the leader's":       func(f *Readiness) { f.Diverges = true },
		api.AwaitsPromotion:                            func(f *Readiness) { f.Joining = true },
		"is stopping":                                  func(f *Readiness) { f.Stopped = true },
		"has not caught up with the leader for 34s":    func(f *Readiness) { f.Age = 34567 * time.Millisecond },
		" ":  func(f *Readiness) { f.Age = 30 * time.Second },
		"  ": func(f *Readiness) { f.Age, f.Overlay = time.Minute, true },
	} {
		f := good
		spoil(&f)
		want = strings.TrimSpace(want)
		if ok, _, reason := f.IsReady(); reason != want || ok != (want == "") {
			t.Errorf("%+v: %v %q, want %q", f, ok, reason, want)
		}
	}
}
