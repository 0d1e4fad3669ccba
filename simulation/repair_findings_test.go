package simulation_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// warnedWithin is how soon an owed channel that stays missing must be a warning.
const warnedWithin = 15 * time.Second

// doctor returns the output of doctor on one line.
func (s *site) doctor() string {
	out, _ := s.c.Running()[0].Lookupctl("doctor")
	return strings.Join(strings.Fields(out), " ")
}

// expectFinding checks whether the metrics of each replica show a kind of finding.
func (s *site) expectFinding(kind string, want bool) {
	for _, r := range s.c.Running() {
		metrics, err := r.Get("/metrics")
		s.Must(err)
		raised := regexp.MustCompile(`(?m)^raftlookupd_finding\{.*"` + kind + `".*\} [1-9]`).Match(metrics.Body)
		if raised != want {
			s.Errorf("the metrics of %s show %s: %t; doctor says: %s", r, kind, raised, s.doctor())
		}
	}
}

// expectAdvice checks that doctor prints each of the parts.
func (s *site) expectAdvice(parts ...string) {
	out := s.doctor()
	for _, part := range parts {
		if !strings.Contains(out, part) {
			s.Errorf("doctor does not say %q: %s", part, out)
		}
	}
}

func TestPauseThatNoReplicaCanEndIsAProblem(t *testing.T) {
	strand := func(s *site) {
		s.halfway(func(*simulation.Replica) { s.setLinks(simnet.Link{BlockedPorts: []uint16{4151}}) })
		time.Sleep(findings.PausedFor / 2)
		s.expectFinding(diag.TopicPaused, false)
		time.Sleep(findings.PausedFor/2 + 3*time.Second)
		s.expectFinding(diag.TopicPaused, true)
		if out, err := s.c[0].Lookupctl("doctor"); err == nil || !strings.Contains(out, "topic resume orders") {
			s.Errorf("doctor: %v\n%s", err, out)
		}
	}
	runSites(t, 1, map[string]func(*site){
		"the command ends it": func(s *site) {
			strand(s)
			s.lookupctl("topic", "resume", "orders")
			s.expect(14*time.Second, repaired) // The metrics keep a finding for 10 s.
			s.expectFinding(diag.TopicPaused, false)
		},
		"the nsqd has another name, and all its channels": func(s *site) {
			s.stopHalfway()
			old := s.nsqd.Name() + ":4150"
			s.boot(s.AddMachine("renamed"), func() { s.nsqd.Create("orders", "billing") })
			s.expect(findings.PausedFor+3*time.Second, "audit:0 billing:0 10 waiting paused")
			names := old + "," + s.nsqd.Name() + ":4150"
			s.expectAdvice("may now be "+s.nsqd.Name(), "topic resume --renamed "+names+" orders")
			for _, wrong := range []string{old, old + ",unknown:4150", "unknown:4150," + s.nsqd.Name()} {
				if out, err := s.c[0].Lookupctl("topic", "resume", "--renamed", wrong, "orders"); err == nil {
					s.Errorf("resume has accepted %s: %s", wrong, out)
				}
			}
			s.expectPauses(1)
			s.lookupctl("topic", "resume", "--renamed", names, "orders")
			s.expect(time.Second, repaired)
			s.expectPauses(0)
		},
		"the nsqd is gone": func(s *site) {
			strand(s)
			s.nsqd.Stop()
			if out, err := s.c[0].Lookupctl("topic", "resume", "orders"); err == nil {
				s.Errorf("resume has succeeded: %s", out)
			}
			s.expectPauses(1)
			s.lookupctl("topic", "resume", "orders", "--forget")
			s.expectPauses(0)
		},
	})
}

func TestBacklogWithoutARepairIsAWarning(t *testing.T) {
	warns := func(s *site) {
		time.Sleep(warnedWithin)
		s.expectFinding(diag.TopicWaiting, true)
		if out := s.doctor(); !strings.Contains(out, "channel create orders audit billing") {
			s.Errorf("doctor: %s", out)
		}
		s.lookupctl("channel", "create", "orders", "audit", "billing")
		s.expect(14*time.Second, repaired) // The metrics keep a finding for 10 s.
		s.expectFinding(diag.TopicWaiting, false)
	}
	isSilent := func(s *site) {
		for range 10 {
			time.Sleep(2 * time.Second)
			s.expectFinding(diag.TopicWaiting, false)
		}
	}
	runSites(t, 1, map[string]func(*site){
		"other nsqds have the channels": func(s *site) {
			s.publish()
			subscribe(s.start("second"), "audit", "billing")
			subscribe(s.start("third"), "audit", "billing")
			warns(s)
		},
		"the replicas cannot reach the nsqd": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			s.setLinks(simnet.Link{BlockedPorts: []uint16{4151}})
			s.publish()
			warns(s)
		},
		"but not if it is repaired": func(s *site) {
			s.declare("audit", "billing")
			s.publish()
			isSilent(s)
		},
		"nor while a script declares its channels one by one": func(s *site) {
			s.publish()
			for i := range 8 {
				s.declare(fmt.Sprint("c", i))
				time.Sleep(3 * time.Second)
				s.expectFinding(diag.TopicWaiting, false)
			}
			isSilent(s)
		},
		"nor for channels on one host": func(s *site) {
			s.publish()
			subscribe(s.start("other"), "local1", "local2")
			s.whileDown(func() {})
			isSilent(s)
		},
		"nor before the only consumer's next poll": func(s *site) {
			s.publish()
			subscribe(s.start("second"), "billing")
			subscribe(s.start("third"), "billing")
			isSilent(s)
		},
		"nor on the nsqd that has deleted them": func(s *site) {
			subscribe(s.start("other"), "local1", "local2")
			subscribe(s.nsqd, "local1", "local2")
			s.nsqd.Delete("orders", "local1")
			s.nsqd.Delete("orders", "local2")
			isSilent(s)
		},
		"nor for a deleted channel": func(s *site) {
			s.declare("retired")
			subscribe(s.nsqd, "retired")
			s.nsqd.Delete("orders", "retired")
			isSilent(s)
		},
	})
}

func TestOwedChannelThatStaysMissingIsAWarning(t *testing.T) {
	// Only the first replica knows the nsqd, so the others depend on its report.
	isolate := func(s *site) {
		s.nsqd.SetLookupds(s.c[0].TCPAddress())
		s.setLinks(simnet.Link{BlockedPorts: []uint16{4151}})
		time.Sleep(time.Second)
	}
	runSites(t, 3, map[string]func(*site){
		"a declared channel": func(s *site) {
			subscribe(s.nsqd, "billing")
			isolate(s)
			s.declare("audit")
			time.Sleep(warnedWithin)
			s.expectFinding(diag.ChannelMissing, true)
			s.expectAdvice("lacks audit (a replica cannot call the nsqd", "make its HTTP port reachable",
				"create the channels now", "channel create orders audit")
			s.setLinks(simnet.Link{})
			s.expect(35*time.Second, "audit:0 billing:0")
			s.expectFinding(diag.ChannelMissing, false)
		},
		"the undeclared channels of a new topic": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			isolate(s)
			s.publish()
			time.Sleep(warnedWithin)
			s.expectFinding(diag.TopicWaiting, true)
			s.expectAdvice("lacks audit, billing (a replica cannot call the nsqd", "only if every nsqd", "/topic/pause")
		},
		"a bare topic with a one-host channel elsewhere": func(s *site) {
			s.publish()
			subscribe(s.start("other"), "local")
			s.declare("audit")
			s.expect(warnedWithin, untouched)
			s.expectFinding(diag.TopicWaiting, true)
			s.expectAdvice("not declared: local", "only if every nsqd", "channel/create?topic=orders&channel=audit'")
		},
	})
}

func TestSuspendedDeclarationIsReported(t *testing.T) {
	suspend := func(s *site) *simulation.Nsqd {
		other := s.start("other")
		s.declare("audit", "billing")
		subscribe(other, "audit", "billing")
		subscribe(s.nsqd, "audit", "billing")
		s.nsqd.Delete("orders", "audit")
		time.Sleep(10 * time.Second)
		s.expectAdvice("declared, but deleted on "+s.nsqd.Name(), "create orders audit", "nsqds orders audit")
		s.expectFinding(diag.Suspended, false)
		time.Sleep(findings.MissingFor)
		s.expectFinding(diag.Suspended, true)
		return other
	}
	isCleared := func(s *site) {
		time.Sleep(14 * time.Second)
		if out := s.doctor(); strings.Contains(out, "audit") {
			s.Errorf("doctor: %s", out)
		}
	}
	runSites(t, 1, map[string]func(*site){
		"until it is declared again": func(s *site) {
			suspend(s)
			s.lookupctl("channel", "create", "orders", "audit")
			isCleared(s)
		},
		"or deleted": func(s *site) {
			suspend(s).Delete("orders", "audit")
			time.Sleep(4 * time.Second)
			s.expectFinding(diag.ChannelUnheld, true)
			s.expectAdvice("declared, but deleted on " + s.nsqd.Name() + ":4150 and ")
			s.lookupctl("channel", "delete", "orders", "audit")
			isCleared(s)
		},
	})
}
