package limits

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// ledgerFixture is a ledger that allows one topic, with a registry that the test advances.
type ledgerFixture struct {
	ledger
	t        *testing.T
	registry *fsm.Registry
	applied  uint64
}

func newLedgerFixture(t *testing.T) *ledgerFixture {
	f := &ledgerFixture{t: t, registry: fsm.New()}
	f.apply(fsm.OpenReplica("r1"))
	return f
}

func (f *ledgerFixture) source() (uint64, *fsm.State) { return f.applied, f.registry.State() }

func (f *ledgerFixture) apply(c fsm.Change) {
	f.t.Helper()
	f.applied++
	header := fsm.Header{Replica: "id", Incarnation: 1, First: f.applied}
	entry := header.AppendEntry(nil, 1, fsm.AppendChange(nil, &c))
	if outcome, err := f.registry.Apply(f.applied, entry); err != nil || outcome.Err != nil {
		f.t.Fatal(err, outcome)
	}
	f.observe(f.source)
}

func (f *ledgerFixture) expectGrant(topic string, want limitFlag) {
	f.t.Helper()
	if got := f.grant(f.source, Max{Topics: 1}, registryName{Topic: topic}); got != want {
		f.t.Errorf("topic %s exceeds %q, want %q", topic, got, want)
	}
}

func TestLedgerReleasesGrants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLedgerFixture(t)
		f.expectGrant("a", withinLimits)
		f.expectGrant("a", withinLimits)
		f.expectGrant("b", maxTopics)

		f.apply(fsm.CreateTopic("a"))
		f.apply(fsm.DeleteTopic("a"))
		f.expectGrant("never-committed", withinLimits)

		time.Sleep(grantLifetime - time.Second)
		f.expectGrant("c", maxTopics)
		time.Sleep(time.Second + recountInterval)
		f.expectGrant("c", withinLimits)
	})
}

func TestLedgerKeepsTheSlotOfANameBehindItsDeletion(t *testing.T) {
	f := newLedgerFixture(t)
	f.apply(fsm.CreateTopic("a"))
	reserved, _, _ := f.reserve(f.source, Max{Topics: 1}, registryName{Topic: "a"})
	f.finish(reserved, f.applied+2)
	f.apply(fsm.DeleteTopic("a"))
	f.expectGrant("b", maxTopics)

	f.apply(fsm.CreateTopic("a"))
	f.apply(fsm.DeleteTopic("a"))
	f.expectGrant("b", withinLimits)
}

func TestLedgerReleasesAChangeThatWasNotQueued(t *testing.T) {
	f := newLedgerFixture(t)
	reserved, _, _ := f.reserve(f.source, Max{Topics: 1}, registryName{Topic: "a"})
	f.expectGrant("b", maxTopics)
	f.finish(reserved, 0)
	f.expectGrant("b", withinLimits)
}
