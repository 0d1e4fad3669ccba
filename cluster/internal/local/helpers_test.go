package local

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// testConfig returns limits that no test reaches by accident.
func testConfig() SessionConfig {
	return SessionConfig{
		RegisterWindow:  256,
		CommitTimeout:   eventually.Soon,
		ReplicaGrace:    time.Hour,
		InactiveTimeout: time.Hour,
	}
}

func register(t testing.TB, s *Session, topic, channel string) {
	t.Helper()
	if pending, err := s.Register(topic, channel); pending || err != nil {
		t.Fatalf("REGISTER %s %s: pending %v, error %v", topic, channel, pending, err)
	}
}

// topicChange returns a change that differs for each n.
func topicChange(n int) fsm.Change { return fsm.CreateTopic(fmt.Sprintf("t%d", n)) }

func ok(uint64) error { return nil }

func nsqdInfo(n int) fsm.ProducerInfo {
	return fsm.ProducerInfo{
		RemoteAddress:    fmt.Sprintf("10.0.0.1:%d", 50000+n),
		Hostname:         "h",
		BroadcastAddress: fmt.Sprintf("nsqd-%d", n),
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}
}

// largeNsqd returns an info with the longest strings that nsqlookupd accepts.
func largeNsqd(n int) fsm.ProducerInfo {
	info := nsqdInfo(n)
	info.Hostname = strings.Repeat("h", 60<<10)
	return info
}

// queued returns the changes in a journal.
func queued(j *journal.Journal) (all []fsm.Change) {
	for q := range j.Queued("", math.MaxInt) {
		all = append(all, q.Change())
	}
	return all
}

// instantLeader applies each batch to a registry of its own at once.
type instantLeader struct {
	journal  *journal.Journal
	registry *fsm.Registry
}

func (instantLeader) Changed() <-chan struct{} { return nil }

func (l instantLeader) Propose(entry []byte) func(context.Context) error {
	o, err := l.registry.Apply(l.registry.Head().Index()+1, entry)
	if err == nil {
		l.journal.Observe(o.Last, o.Result)
	}
	return func(context.Context) error { return err }
}

func mustAppend(t testing.TB, j *journal.Journal, c fsm.Change, owner journal.Completer) {
	t.Helper()
	if _, err := j.Append(c, owner); err != nil {
		t.Fatal(err)
	}
}

// Unapplied returns the number of this session's changes that have not been applied locally.
func (s *Session) Unapplied() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unapplied
}
