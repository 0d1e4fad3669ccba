package demo

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const topic = "orders"

// site is three lookupds of either kind, and the messages that were published to their nsqds.
type site struct {
	t         *testing.T
	lookupds  []*harness.Lookupd
	published []string
}

// startReplicas starts the recommended deployment.
func startReplicas(t *testing.T) (*site, *harness.Cluster) {
	c := harness.NewCluster(t, 3, harness.DefaultTimeouts...)
	s := &site{t: t}
	for _, r := range c.Replicas {
		s.lookupds = append(s.lookupds, r.Lookupd)
	}
	return s, c
}

func startNsqlookupds(t *testing.T) *site {
	s := &site{t: t}
	for range 3 {
		s.lookupds = append(s.lookupds, harness.StartNsqlookupd(t))
	}
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) await(check func() error) {
	s.t.Helper()
	harness.Eventually(s.t, harness.ClusterTimeout, check)
}

// awaitAll waits until every running lookupd passes the check.
func (s *site) awaitAll(check func(*harness.Lookupd) error) {
	s.t.Helper()
	s.await(func() (err error) {
		for _, l := range s.lookupds {
			if !l.HasExited() {
				err = errors.Join(err, check(l))
			}
		}
		return err
	})
}

// startNsqd starts an nsqd with an empty disk, and waits until it uses the lookupds.
func (s *site) startNsqd() *harness.Nsqd {
	s.t.Helper()
	var addresses []string
	for _, l := range s.lookupds {
		addresses = append(addresses, l.TCP)
	}
	n := harness.StartNsqdFor(s.t, addresses...)
	// An nsqd asks no lookupd for channels until it has tried to connect to all of them. The first
	// topic may be registered while it connects, but the second only afterwards.
	probe := "probe-" + strings.ReplaceAll(n.TCP, ":", "-")
	for _, name := range []string{probe + "-1", probe + "-2"} {
		s.must(n.Post("/topic/create?topic="+name, ""))
		s.awaitAll(func(l *harness.Lookupd) error { return l.HasProducers(name, n.TCP) })
	}
	return n
}

// createChannels creates channels on an nsqd, as their consumers would, and waits for the lookupds.
func (s *site) createChannels(n *harness.Nsqd, channels ...string) {
	s.t.Helper()
	s.must(n.Post("/topic/create?topic="+topic, ""))
	for _, channel := range channels {
		s.must(n.Post("/channel/create?topic="+topic+"&channel="+channel, ""))
	}
	s.awaitAll(hasChannels(channels...))
}

// publish publishes count new messages and returns them.
func (s *site) publish(n *harness.Nsqd, count int) []string {
	s.t.Helper()
	first := len(s.published)
	for i := range count {
		s.published = append(s.published, fmt.Sprint("order ", first+i))
	}
	s.must(n.Post("/mpub?topic="+topic, strings.Join(s.published[first:], "\n")))
	return s.published[first:]
}

// consume starts an unmodified go-nsq consumer, which finds its nsqds through the lookupds.
func (s *site) consume(channel string) *harness.Inbox {
	s.t.Helper()
	var addresses []string
	for _, l := range s.lookupds {
		addresses = append(addresses, l.HTTP)
	}
	in := &harness.Inbox{}
	harness.ConsumeInto(s.t, topic, channel, addresses, in)
	return in
}

// hasChannels returns a check that a lookupd lists exactly the wanted channels.
func hasChannels(want ...string) func(*harness.Lookupd) error {
	return func(l *harness.Lookupd) error {
		got, err := l.Channels(topic)
		if err == nil && !harness.SameSet(got, want) {
			err = fmt.Errorf("%s lists the channels %q, want %q", l.Name, got, want)
		}
		return err
	}
}
