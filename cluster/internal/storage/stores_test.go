package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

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
