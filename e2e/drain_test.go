package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nsqio/go-nsq"
	"github.com/raftlookupd/raftlookupd/discovery"
	"github.com/raftlookupd/raftlookupd/e2e/releases"
)

// publishing is a pool of go-nsq producers that publishes all the time.
type publishing struct {
	list *discovery.Publishers
	mu   sync.Mutex
	sent map[string]int // by address
}

// publish starts a pool, which ends with the test. No message may fail.
func publish(t *testing.T, topic string, replicas ...*replica) *publishing {
	t.Helper()
	cfg := discovery.Config{Topic: topic}
	for _, r := range replicas {
		cfg.Addresses = append(cfg.Addresses, r.http)
	}
	list, err := discovery.NewPublishers(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &publishing{list: list, sent: map[string]int{}}
	ctx, cancel := context.WithCancel(context.Background())
	var routines sync.WaitGroup
	routines.Go(func() { _ = list.Run(ctx) })
	routines.Go(func() { p.run(ctx, t, topic) })
	t.Cleanup(func() {
		cancel()
		routines.Wait()
	})
	return p
}

func (p *publishing) run(ctx context.Context, t *testing.T, topic string) {
	pool := map[string]*nsq.Producer{}
	defer func() {
		for _, producer := range pool {
			producer.Stop()
		}
	}()
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for ; ctx.Err() == nil; <-pace.C {
		err := p.list.Publish(ctx, func(address string) (err error) {
			if pool[address] == nil {
				if pool[address], err = nsq.NewProducer(address, nsq.NewConfig()); err != nil {
					return err
				}
				pool[address].SetLogger(log.New(io.Discard, "", 0), nsq.LogLevelError)
			}
			if err = pool[address].Publish(topic, []byte("more")); err == nil {
				p.mu.Lock()
				p.sent[address]++
				p.mu.Unlock()
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			t.Errorf("a message was not taken: %v", err)
		}
	}
}

// sendsTo returns nil when the pool has sent the nsqd more than that many further messages.
func (p *publishing) sendsTo(n *nsqd, more int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sent[n.tcp] <= more {
		return fmt.Errorf("%d messages were sent to %s: %v", p.sent[n.tcp], n.tcp, p.sent)
	}
	return nil
}

func (p *publishing) sentTo(n *nsqd) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent[n.tcp]
}

// hasPublishers returns nil when a replica lists exactly these nsqds for new messages.
func (l *lookupd) hasPublishers(topic string, want ...*nsqd) error {
	var answer struct {
		Publishers []producer `json:"publishers"`
	}
	if err := l.get("/publishers?topic="+topic, &answer); err != nil {
		return err
	}
	var names []string
	for _, n := range want {
		names = append(names, n.tcp)
	}
	if got := keys(answer.Publishers); !sameSet(got, names) {
		return fmt.Errorf("%s names %v for new messages of %s, want %v", l.http, got, topic, names)
	}
	return nil
}

// drain runs lookupctl drain --wait in the background, and returns a channel for its result.
func (r *replica) drain(t *testing.T, n *nsqd) <-chan error {
	drained := make(chan error, 1)
	go func() {
		out, err := r.tryLookupctl(t, "drain", n.node(), "--reason", "old disk", "--wait")
		if err == nil && !strings.Contains(out, "you may stop it") {
			err = fmt.Errorf("it says %s", out)
		}
		drained <- err
	}()
	return drained
}

// avoids checks that the pool sends no messages to a drained nsqd while lookupctl waits until the nsqd is empty.
func (p *publishing) avoids(t *testing.T, n *nsqd, drained <-chan error) {
	t.Helper()
	eventually(t, patience, func() error {
		if all := p.list.Addresses(); len(all) != 1 {
			return fmt.Errorf("the pool knows %v", all)
		}
		return nil
	})
	most := p.sentTo(n) + 1 // one may be in flight
	throughout(t, 2*time.Second, func() error {
		if now := p.sentTo(n); now > most {
			return fmt.Errorf("%d messages for a drained nsqd", now-most)
		}
		select {
		case err := <-drained:
			return fmt.Errorf("lookupctl returns while messages are left: %v", err)
		default:
			return nil
		}
	})
}

// TestDrain drains one of two nsqds while a pool publishes to both. The pool stops using the nsqd, consumers read its
// messages, and then lookupctl returns. The nsqd stays drained after a restart of all replicas, until the operator ends
// the drain.
func TestDrain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, defaultTimes...)
	old, other := startNsqdFor(t, c.tcp()...), startNsqdFor(t, c.tcp()...)
	for _, n := range []*nsqd{old, other} {
		if err := errors.Join(n.post("/topic/create?topic=orders", ""),
			n.post("/channel/create?topic=orders&channel=archive", "")); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, patience, func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasPublishers("orders", old, other) })
	})
	pool := publish(t, "orders", c.replicas...)
	eventually(t, patience, func() error { return errors.Join(pool.sendsTo(old, 5), pool.sendsTo(other, 5)) })
	if err := old.publish("orders", "the last"); err != nil {
		t.Fatal(err)
	}

	drained := c.replicas[0].drain(t, old)
	leavesOut := func(l *lookupd) error {
		return errors.Join(l.hasPublishers("orders", other), l.hasProducers("orders", old.tcp, other.tcp))
	}
	eventually(t, patience, func() error { return c.everywhere(leavesOut) })
	pool.avoids(t, old, drained)
	sent := pool.sentTo(old)

	consumer, in := newConsumer(t, "orders", "archive")
	if err := consumer.ConnectToNSQLookupds([]string{c.replicas[1].http}); err != nil {
		t.Fatal(err)
	}
	if err := <-drained; err != nil {
		t.Fatal(err)
	}
	if _, err := in.of("the last"); err != nil {
		t.Error(err)
	}
	if err := old.publish("later", "a topic that comes later"); err != nil {
		t.Fatal(err)
	}

	c.stopAll(t, c.replicas...)
	c.startAll(t, c.replicas...)
	eventually(t, clusterPatience, func() error {
		return c.everywhere(func(l *lookupd) error {
			return errors.Join(l.hasNodes(old.tcp, other.tcp), l.hasPublishers("later", other), leavesOut(l))
		})
	})
	if out := c.replicas[2].lookupctl(t, "nodes"); !strings.Contains(out, "(old disk)") {
		t.Errorf("lookupctl nodes shows\n%s", out)
	}
	c.replicas[1].lookupctl(t, "drain", old.node(), "--undo")
	eventually(t, patience, func() error { return pool.sendsTo(old, sent+1) })
	c.agree(t)
}

// formatOne is the last commit whose program knows only format 1.
const formatOne = "e77910299ae16fc4869b4f6db3f3efb2ae736da9"

// TestUpgradeFromFormat1 upgrades a cluster of format 1. A drain must not stop the replicas that do not know it.
func TestUpgradeFromFormat1(t *testing.T) {
	t.Parallel()
	list := filepath.Join(t.TempDir(), "releases")
	if err := os.WriteFile(list, []byte("format-1 "+formatOne+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	releaseBuilds.Lock()
	older, err := releases.Build(list, "..", releases.Cache(programs.dir), "format-1")
	releaseBuilds.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	c := prepareCluster(t, 3, defaultTimes...)
	for _, r := range c.replicas {
		r.bin = older
		r.launch(t)
	}
	c.settle(t)
	eventually(t, clusterPatience, func() error { return c.hasFormat(1) })
	n := startNsqdFor(t, c.tcp()...)
	drain := "/producer/drain?node=" + n.node()
	r1, r2, r3 := c.replicas[0], c.replicas[1], c.replicas[2]
	c.replace(t, r1, programs.raftlookupd)
	c.replace(t, r2, programs.raftlookupd)
	for _, leader := range []*replica{r3, r1} {
		c.leads(t, leader)
		if err := r2.post(drain); err == nil || !strings.Contains(err.Error(), "upgrade every replica first") {
			t.Errorf("a drain that %s cannot know: %v", r3.name, err)
		}
		c.agree(t)
	}
	if err := c.hasFormat(1); err != nil {
		t.Error(err)
	}
	c.replace(t, r3, programs.raftlookupd)
	eventually(t, clusterPatience, func() error { return c.hasFormat(newestFormat) })
	eventually(t, clusterPatience, func() error { return r2.hasNodes(n.tcp) })
	if err := r2.post(drain); err != nil {
		t.Error(err)
	}
	c.allRun(t)
	c.agree(t)
}
