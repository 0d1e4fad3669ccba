package simulation_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// doctor returns the output of doctor on one line.
func (s *site) doctor() string {
	out, _ := s.c.Running()[0].Lookupctl("doctor")
	return strings.Join(strings.Fields(out), " ")
}

// expectFinding checks whether the metrics show a kind of finding.
func (s *site) expectFinding(kind string, want bool) {
	metrics, err := s.c.Running()[0].Get("/metrics")
	s.Must(err)
	raised := regexp.MustCompile(`(?m)^raftlookupd_finding\{.*"` + kind + `".*\} [1-9]`).Match(metrics.Body)
	if raised != want {
		s.Errorf("the metrics show %s: %t; doctor says: %s", kind, raised, s.doctor())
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
		time.Sleep(9 * time.Second)
		s.expectFinding(diag.TopicWaiting, true)
		if out := s.doctor(); !strings.Contains(out, "channel create orders audit billing") {
			s.Errorf("doctor: %s", out)
		}
		s.lookupctl("channel", "create", "orders", "audit", "billing")
		s.expect(14*time.Second, repaired) // The metrics keep a finding for 10 s.
		s.expectFinding(diag.TopicWaiting, false)
	}
	isSilent := func(s *site) {
		for range 5 {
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
			time.Sleep(5 * time.Second)
			warns(s)
		},
		"but not if it is repaired": func(s *site) {
			s.declare("audit", "billing")
			s.publish()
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
