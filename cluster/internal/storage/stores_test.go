package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// A replica that has no entries and has never voted may bootstrap, whatever term a crash left
// behind. Any other replica must remember its term.
func TestInterruptedBootstrap(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, s *Stores) error
		want   uint64 // expected term
	}{
		"nothing": {func(*testing.T, *Stores) error { return nil }, 0},
		"a term": {func(_ *testing.T, s *Stores) error {
			return errors.Join(s.Stable.SetUint64([]byte(termKey), 1), s.Stable.Prepare())
		}, 0},
		"the term of an older program": {func(_ *testing.T, s *Stores) error {
			return s.Bolt.SetUint64([]byte(termKey), 1)
		}, 0},
		"a ceiling": {func(_ *testing.T, s *Stores) error {
			return s.Bolt.SetUint64([]byte(termKey), termsAhead)
		}, 0},
		"a vote": {func(t *testing.T, s *Stores) error {
			vote(t, s.Stable, 1, "r1")
			return nil
		}, 1},
		"the vote of an older program": {func(t *testing.T, s *Stores) error {
			olderVote(t, s, 1, "r1")
			return nil
		}, 1},
		"an entry": {func(_ *testing.T, s *Stores) error {
			return errors.Join(s.Stable.SetUint64([]byte(termKey), 1),
				s.Log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}))
		}, 1},
		"a snapshot": {func(_ *testing.T, s *Stores) error {
			return errors.Join(s.Stable.SetUint64([]byte(termKey), 1), writeSnapshot(s.Snapshots, 1))
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			voting(t, dir, func(s *Stores) {
				if err := c.change(t, s); err != nil {
					t.Fatal(err)
				}
			})
			voting(t, dir, func(s *Stores) {
				if got := remembered(t, s.Stable); got.term != c.want {
					t.Errorf("stored ballot = %+v, want term %d", got, c.want)
				}
			})
		})
	}
}

func openStores(t testing.TB, d *DataPath) *Stores {
	t.Helper()
	s, err := OpenStores(d, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// writeSnapshot writes a snapshot that ends at entry 1 with the given term.
func writeSnapshot(to *SnapshotStore, term uint64) error {
	registry := fsm.New()
	if _, err := registry.Apply(1, fsm.EncodeCommands()); err != nil {
		return err
	}
	sink, err := to.Create(1, 1, term, raft.Configuration{}, 1, nil)
	if err != nil {
		return err
	}
	_, err = registry.State().WriteTo(sink)
	return errors.Join(err, sink.Close())
}

func TestIdentityDeletedBeforeTheFirstRestartCheck(t *testing.T) {
	dir := t.TempDir()
	voting(t, dir, func(s *Stores) {
		if err := os.Remove(filepath.Join(dir, IdentityFile)); err != nil || s.CheckRestart() == nil {
			t.Errorf("the check has missed the deletion (%v)", err)
		}
	})
}

// A crash during the first start can leave such a log, so only a member's is damaged.
func TestLogWithoutBuckets(t *testing.T) {
	d := &DataPath{Dir: t.TempDir()}
	db, err := bbolt.Open(d.Path(LogFile), 0o600, nil)
	if err != nil || db.Close() != nil {
		t.Fatal(err)
	}
	for _, d.current.Phase = range []Phase{Admitted, Member} {
		if _, err := d.verifyLog(); (err != nil) != (d.current.Phase == Member) {
			t.Errorf("%s: error %v", d.current.Phase, err)
		}
	}
}

// A vote must not be later than the term. A missing term is left to LogState.check.
func TestVoteIsComparedWithTheTerm(t *testing.T) {
	for term, valid := range map[uint64]bool{0: true, 1: false, 2: true} {
		d := &DataPath{Dir: t.TempDir()}
		voting(t, d.Dir, func(s *Stores) {
			olderVote(t, s, 2, "r2")
			if err := s.Bolt.SetUint64([]byte(termKey), term); err != nil {
				t.Fatal(err)
			}
		})
		if _, err := d.verifyLog(); (err == nil) != valid {
			t.Errorf("in term %d: error %v", term, err)
		}
	}
}

// Entries can arrive before the phase is written, and so can a request for a vote.
func TestReplicaWithEntriesMayHaveVoted(t *testing.T) {
	d, below := &DataPath{Dir: t.TempDir()}, checksummedNumbers{raft.NewInmemStore()}
	emptied := os.WriteFile(d.Path(VotesFile), nil, 0o600)
	if err := errors.Join(emptied, below.SetUint64([]byte(termKey), 9)); err != nil {
		t.Fatal(err)
	}
	for want, state := range map[uint64]LogState{0: {}, 8: {Spans: []span{{1, 1, 1}}}} {
		if v, err := openVotes(d, below, state); err != nil || remembered(t, v).votedIn != want {
			t.Errorf("with %+v: votes %+v (%v), want one in term %d", state, v, err, want)
		}
	}
}
