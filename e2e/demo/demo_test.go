package demo

import (
	"fmt"
	"testing"
	"time"
)

// TestDemo takes a cluster through the loss of its leader and a full restart. It prints each step,
// and each result once it has been checked.
func TestDemo(t *testing.T) {
	const batch = 100
	step := func(format string, args ...any) { fmt.Printf("\n"+format+"\n", args...) }
	ok := func(format string, args ...any) { fmt.Printf("  ok  "+format+"\n", args...) }

	step("Start three replicas, an nsqd and a consumer")
	s, c := startReplicas(t)
	leader := c.WaitForLeader(t)
	ok("%s is the leader", leader.Name)
	first := s.startNsqd()
	s.createChannels(first, "audit", "billing")
	ok("all replicas list topic %s with channels audit and billing", topic)
	billing := s.consume("billing")
	s.publish(first, batch)
	s.await(func() error { return billing.Has(s.published) })
	ok("the billing consumer received all %d messages", batch)

	step("Kill the leader, %s, with SIGKILL", leader.Name)
	killed := time.Now()
	leader.Kill()
	survivor := c.Running()[0]
	s.await(func() error { return survivor.Post("/topic/create?topic=refunds") })
	ok("%s committed a write after %d ms", survivor.Name, time.Since(killed).Milliseconds())
	s.publish(first, batch)
	second := s.startNsqd()
	s.publish(second, batch)
	s.await(func() error { return billing.Has(s.published) })
	ok("the consumer found a new nsqd, and received all %d messages from both", 2*batch)

	step("Kill every replica and nsqd, then restart only the replicas")
	for _, r := range c.Running() {
		r.Kill()
	}
	first.Kill()
	second.Kill()
	c.StartAll(t, c.Replicas...)
	s.awaitAll(hasChannels("audit", "billing"))
	ok("all replicas still list channels audit and billing")
	third := s.startNsqd()
	last := s.publish(third, batch)
	s.must(third.HasChannels(topic, "audit", "billing"))
	ok("a new nsqd with an empty disk created both channels")
	s.await(func() error { return billing.Has(s.published) })
	audit := s.consume("audit")
	s.await(func() error { return audit.Has(last) })
	ok("its %d messages reached billing, and an audit consumer that started later", batch)
	fmt.Println()
}
