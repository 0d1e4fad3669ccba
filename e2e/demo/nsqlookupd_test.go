package demo

import (
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// sideBySide runs a test against three real nsqlookupds, and against three replicas.
func sideBySide(t *testing.T, test func(s *site, replicated bool)) {
	t.Parallel()
	t.Run("nsqlookupd", func(t *testing.T) { test(startNsqlookupds(t), false) })
	t.Run("raftlookupd", func(t *testing.T) {
		s, _ := startReplicas(t)
		test(s, true)
	})
}

// TestRestartForgetsChannels restarts the lookupds one at a time while no nsqd has the topic. The
// nsqlookupds forget its channels, so a channel whose consumer is late misses a new nsqd's messages.
func TestRestartForgetsChannels(t *testing.T) {
	sideBySide(t, func(s *site, replicated bool) {
		old := s.startNsqd()
		s.createChannels(old, "audit", "billing")
		old.Stop(s.t, syscall.SIGTERM)
		s.awaitAll(func(l *harness.Lookupd) error { return l.HasProducers(topic) })
		s.awaitAll(hasChannels("audit", "billing"))
		for _, l := range s.lookupds {
			l.Stop(s.t, syscall.SIGTERM)
			l.Start(s.t)
		}

		n := s.startNsqd()
		s.publish(n, 10)
		billing := s.consume("billing")
		s.await(func() error { return billing.Has(s.published) })
		audit := s.consume("audit")
		s.await(func() error { return n.HasChannels(topic, "audit", "billing") })
		want := s.publish(n, 1)
		if replicated {
			want = s.published
		}
		s.await(func() error { return audit.Includes(want...) })
		s.must(audit.Has(want))
	})
}

// TestLookupdsDisagree creates a channel at one lookupd. The other nsqlookupds do not list it.
func TestLookupdsDisagree(t *testing.T) {
	sideBySide(t, func(s *site, replicated bool) {
		s.createChannels(s.startNsqd(), "billing")
		s.must(s.lookupds[0].Post("/channel/create?topic=" + topic + "&channel=audit"))
		s.must(hasChannels("audit", "billing")(s.lookupds[0]))
		if replicated {
			s.awaitAll(hasChannels("audit", "billing"))
			return
		}
		s.must(hasChannels("billing")(s.lookupds[1]))
		s.must(hasChannels("billing")(s.lookupds[2]))
	})
}

// TestDeletedChannelReturns deletes a channel at two of three nsqlookupds. The third gives it to a new
// nsqd, which registers it with all of them again. With replicas, one deletion is enough.
func TestDeletedChannelReturns(t *testing.T) {
	sideBySide(t, func(s *site, replicated bool) {
		old := s.startNsqd()
		s.createChannels(old, "audit", "billing")
		old.Stop(s.t, syscall.SIGTERM)
		s.awaitAll(func(l *harness.Lookupd) error { return l.HasProducers(topic) })
		const deletion = "/channel/delete?topic=" + topic + "&channel=audit"
		s.must(s.lookupds[0].Post(deletion))
		want := []string{"billing"}
		if replicated {
			s.awaitAll(hasChannels(want...))
		} else {
			s.must(s.lookupds[1].Post(deletion))
			want = append(want, "audit")
		}

		n := s.startNsqd()
		s.publish(n, 1)
		s.must(n.HasChannels(topic, want...))
		s.awaitAll(hasChannels(want...))
	})
}
