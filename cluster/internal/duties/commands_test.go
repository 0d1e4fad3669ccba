package duties

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestCheckFormat(t *testing.T) {
	old, raise := fsm.EncodeCommands(fsm.LoseReplica("a", 1)), fsm.EncodeCommands(fsm.RaiseFormat(1))
	for name, c := range map[string]struct {
		entry   []byte
		inForce uint64
		want    error
	}{
		"format 0":                 {old, 0, nil},
		"not in force yet":         {raise, 0, errFormat},
		"in force":                 {raise, 1, nil},
		"all known kinds in force": {[]byte("not looked at"), KnownFormat, nil},
	} {
		if err := checkFormat(c.entry, c.inForce); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := checkFormat([]byte("x"), 0); err == nil || errors.Is(err, errFormat) {
		t.Errorf("an entry that cannot be read: %v", err)
	}
}

func TestCommandsThatFit(t *testing.T) {
	small := fsm.CreateTopic("topic")
	large := fsm.OpenReplica(strings.Repeat("x", journal.MaxBatchBytes))
	fits := fsm.OpenReplica(strings.Repeat("x",
		journal.MaxBatchBytes-2*len(fsm.AppendChange(nil, &small))-len(fsm.AppendChange(nil, &large))+
			journal.MaxBatchBytes))
	many := func(n int) []fsm.Change {
		all := make([]fsm.Change, n)
		for i := range all {
			all[i] = small
		}
		return all
	}
	for name, c := range map[string]struct {
		changes []fsm.Change
		want    int
	}{
		"one":                   {many(1), 1},
		"as many as allowed":    {many(journal.MaxBatchChanges), journal.MaxBatchChanges},
		"one too many":          {many(journal.MaxBatchChanges + 1), journal.MaxBatchChanges},
		"a large one by itself": {[]fsm.Change{large, small}, 1},
		"exactly as many bytes": {[]fsm.Change{small, small, fits}, 3},
		"one byte too many":     {[]fsm.Change{small, small, fsm.OpenReplica(fits.Name + "x")}, 2},
		"before a large one":    {[]fsm.Change{small, small, large}, 2},
	} {
		if got := commandsThatFit(c.changes); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

// unresolved is a future that does not resolve until end is closed. hashicorp/raft leaves such
// futures behind when it shuts down.
type unresolved struct {
	raft.ApplyFuture
	end <-chan struct{}
}

func (u unresolved) Error() error {
	<-u.end
	return raft.ErrRaftShutdown
}

// outcomeOf returns when its context is canceled, even if the future never resolves.
func TestOutcomeOfHonorsItsContext(t *testing.T) {
	end := make(chan struct{})
	defer close(end)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- outcomeOf(ctx, unresolved{end: end}) }()
	select {
	case err := <-done:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
	case <-time.After(eventually.Soon):
		t.Error("the call is still blocked")
	}
}
