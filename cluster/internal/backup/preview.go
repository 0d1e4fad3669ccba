package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// Preview reports what Restore would do now, and changes nothing. A preview counts as a restore in
// progress, because it needs as much memory as a restore.
func (r *Restorer) Preview(
	ctx context.Context, replica Replica, body io.Reader, o api.RestoreOptions,
) (api.RestoreReport, error) {
	if !r.restoring.CompareAndSwap(false, true) {
		return api.RestoreReport{}, api.ErrRestoring
	}
	defer r.restoring.Store(false)
	_, wanted, err := r.acceptBackup(body, o)
	if err != nil {
		return api.RestoreReport{}, err
	}
	if _, err := replica.ReadFresh(ctx, consistency.Linearizable, ""); err != nil {
		return api.RestoreReport{}, err
	}
	state := r.Registry.State() // A read can include uncommitted changes, and such a state cannot be forked.
	p := restoration{listCreated: true}
	present := contentsOf(state)
	after, err := simulate(state, changesFor(o, present, wanted), p.count)
	if err != nil {
		return api.RestoreReport{}, fmt.Errorf("preview restore: %w", err)
	}
	for c := range declarationsFor(o, after, wanted) {
		p.done.Declared = append(p.done.Declared, api.RegistryName{Topic: c.Topic, Channel: c.Channel})
	}
	p.done.Shared = sharedAndMissing(present, wanted)
	p.done.DryRun = true
	p.done.Index = state.Index()
	p.done.OverLimits = r.exceededLimits(after)
	return p.done, nil
}

// simulate applies changes to a fork of state, passes each result to the count callback,
// and returns the final state of the fork.
func simulate(state *fsm.State, changes iter.Seq[fsm.Change], count func(restoredChange) error) (*fsm.State, error) {
	scratch := state.Fork()
	scratch.SetBudget(1) // Keep no removed names, since nothing is undeleted here.
	header := fsm.Header{Replica: "preview", Incarnation: 1, First: 1}
	apply := func(batch ...fsm.Change) (*fsm.Outcome, error) {
		var encoded []byte
		for i := range batch {
			encoded = fsm.AppendChange(encoded, &batch[i])
		}
		outcome, err := scratch.Apply(scratch.Head().Index()+1, header.AppendEntry(nil, len(batch), encoded))
		if err != nil {
			return nil, err
		}
		header.First += uint64(len(batch))
		return outcome, outcome.Err
	}
	if _, err := apply(fsm.OpenReplica(header.Replica)); err != nil {
		return nil, err
	}
	for batch := range inBatches(changes) {
		outcome, err := apply(batch...)
		if err != nil {
			return nil, err
		}
		for i, c := range batch {
			err = errors.Join(err, count(restoredChange{c, outcome.Result(outcome.First + uint64(i))}))
		}
		if err != nil {
			return nil, err
		}
	}
	return scratch.State(), nil
}

// inBatches groups changes into log entries. It reuses one slice, because holding all the changes of
// a large restore at once would take several times the memory of the registry.
func inBatches(changes iter.Seq[fsm.Change]) iter.Seq[[]fsm.Change] {
	return func(yield func([]fsm.Change) bool) {
		var batch []fsm.Change
		for c := range changes {
			if len(batch) == journal.MaxBatchChanges {
				if !yield(batch) {
					return
				}
				batch = batch[:0]
			}
			batch = append(batch, c)
		}
		if len(batch) > 0 {
			yield(batch)
		}
	}
}
