package simulation_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/simulation"
)

func TestUnfinishedDeletionIsAWarning(t *testing.T) {
	const finish = "channel delete --from-nsqds orders audit`"
	isWarning := func(s *site, want bool) {
		time.Sleep(20 * time.Second) // The metrics keep a finding for 10 s.
		s.expectFinding(diag.ChannelDeleted, want)
	}
	leave := func(s *site) {
		subscribe(s.nsqd, "audit", "billing")
		s.lookupctl("channel", "delete", "--skip-nsqds", "orders", "audit")
		isWarning(s, true)
		s.expectAdvice("orders/audit is still on nsqd:4150", "channel undelete orders audit`; only if", finish)
	}
	// bringBack returns an nsqd from which the channel has gone.
	bringBack := func(s *site) *simulation.Nsqd {
		other := s.start("other")
		subscribe(other, "audit", "billing")
		subscribe(s.nsqd, "audit", "billing")
		s.whileDown(func() {
			if _, err := s.c[0].Lookupctl("channel", "delete", "--from-nsqds", "orders", "audit"); err == nil {
				s.Errorf("the deletion succeeds although an nsqd is offline")
			}
		})
		isWarning(s, true)
		s.expectAdvice("audit is back in the registry, and on nsqd:4150",
			"channel create orders audit`; only if", finish)
		return other
	}
	then := func(first func(*site), command ...string) func(*site) {
		return func(s *site) {
			first(s)
			s.lookupctl(command...)
			isWarning(s, false)
		}
	}
	back := func(s *site) { bringBack(s) }
	runSites(t, 3, map[string]func(*site){
		"left and undone":   then(leave, "channel", "undelete", "orders", "audit"),
		"left and finished": then(leave, "channel", "delete", "--from-nsqds", "orders", "audit"),
		"back and undone":   then(back, "channel", "create", "orders", "audit"),
		"back and finished": then(back, "channel", "delete", "--from-nsqds", "orders", "audit"),
		"back and subscribed": func(s *site) {
			subscribe(bringBack(s), "audit")
			isWarning(s, false)
		},
	})
}

func TestRepairDoesNotUndoADeletion(t *testing.T) {
	runSites(t, 3, map[string]func(*site){"slow nsqd": func(s *site) {
		slow := s.start("slow")
		subscribe(s.nsqd, "billing")
		subscribe(slow, "billing")
		s.lookupctl("channel", "create", "orders", "audit")
		s.expectDeclarations("audit:declared billing:undeclared")
		slow.Intercept(func(r *http.Request, serve func()) {
			if r.URL.Path == "/channel/delete" {
				time.Sleep(8 * time.Second)
			}
			serve()
		})
		s.lookupctl("channel", "delete", "--from-nsqds", "orders", "audit")
		s.whileDown(func() {})
		s.expect(time.Minute, "billing:0")
		s.expectDeclarations("billing:undeclared")
	}})
}
