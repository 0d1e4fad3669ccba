package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

const (
	// restoreWindow bounds how many changes of a restore are in the journal at the same time. That
	// many changes use less than 1 MiB of the journal's 64 MiB.
	restoreWindow = 4096
	// restoreWait is how long a restore waits for its next change to be applied.
	restoreWait = 10 * time.Second
)

// RestoreBackup replaces the registry's topics and channels with the ones in a file that Backup wrote.
// The restore's changes go through the log like any other changes, and the history attributes them to
// the given requester.
//
// Topics and channels that nsqds have registered are kept even if the file lacks them. The file's
// sessions, producers, tombstones and ephemeral names are ignored. Instead, every replica registers
// its connected nsqds again for the restored topics; see journal.Sessions.Resync.
//
// Limits do not apply, because a recovery must not stop halfway. The report lists any limits that the
// result exceeds.
//
// RestoreBackup first reads and validates the whole file. Up to that point nothing is changed, and the
// error is either a read error from the body or one of these errors from the api package:
//
//	ErrBadBackup      the file is damaged, is not a backup, or is from a newer version
//	ErrForeignBackup  the file is from another cluster, and foreign is false
//	ErrRestoring      another restore is in progress on this replica
//	ErrNotReady       this replica has not caught up since it started, or has left its cluster
//
// RestoreBackup then blocks until all changes are applied on this replica. After any other error the
// restore may be partly applied, and repeating the restore is safe.
func (r *Replica) RestoreBackup(
	ctx context.Context, by fsm.Requester, body io.Reader, foreign bool,
) (api.RestoreReport, error) {
	if !r.restoring.CompareAndSwap(false, true) {
		return api.RestoreReport{}, api.ErrRestoring
	}
	defer r.restoring.Store(false)
	header, wanted, err := r.acceptBackup(body, foreign)
	if err != nil {
		return api.RestoreReport{}, err
	}
	// Use a no-op change as a barrier (no topic has an empty name). Once this replica has applied
	// the barrier, it has also applied all earlier commits and any changes that an interrupted
	// restore left in the journal.
	if err := r.Change(ctx, fsm.Prune("")); err != nil {
		return api.RestoreReport{}, err
	}
	p := restoration{
		by:         by,
		leadership: r.leadership,
		journal:    r.journal,
		results:    make(chan restoredChange, restoreWindow),
	}
	err = p.run(ctx, changesTo(contentsOf(r.registry.State()), wanted))
	if err == nil {
		err = r.Change(ctx, fsm.Resync())
	}
	if err == nil {
		err = p.awaitJournal(ctx)
	}
	if err != nil {
		return p.done, fmt.Errorf("restore is incomplete, run it again: %w", err)
	}
	state := r.registry.State()
	p.done.Index = state.Index()
	p.done.OverLimits = exceededLimits(r.cfg.Limits, state)
	r.log.Info("restored the registry from a file", "file_cluster_id", header.ClusterID, "file_index", header.Index,
		"taken_at", header.TakenAt, "taken_by", header.TakenBy, "result", fmt.Sprintf("%+v", p.done.Restored))
	return p.done, nil
}

// acceptBackup reads a backup, and checks that this replica may restore it.
func (r *Replica) acceptBackup(body io.Reader, foreign bool) (snapfile.Header, []topicContents, error) {
	if r.journal.Applied.Load() == 0 || r.self.left.Load() {
		return snapfile.Header{}, nil, api.ErrNotReady
	}
	header, wanted, err := readBackup(body)
	if cluster := r.data.Cluster(); err == nil && cluster != header.ClusterID && !foreign {
		err = fmt.Errorf("%w: it is from cluster %.8s…, and this replica is in %.8s…",
			api.ErrForeignBackup, header.ClusterID, cluster)
	}
	return header, wanted, err
}

// exceededLimits describes the limits that a state exceeds.
func exceededLimits(limits Limits, state *fsm.State) []string {
	var exceeded []string
	if topics := state.Counts().Topics; limits.Topics > 0 && topics > limits.Topics {
		exceeded = append(exceeded, fmt.Sprintf("%d topics exceed -max-topics %d", topics, limits.Topics))
	}
	if limits.ChannelsPerTopic == 0 {
		return exceeded
	}
	largest, most := "", limits.ChannelsPerTopic
	state.Sizes(func(topic string, channels, _ int) bool {
		if channels > most {
			largest, most = topic, channels
		}
		return true
	})
	if largest != "" {
		exceeded = append(exceeded, fmt.Sprintf("%d channels of topic %s exceed -max-channels-per-topic %d",
			most, largest, limits.ChannelsPerTopic))
	}
	return exceeded
}

// restoration commits the changes of one restore.
type restoration struct {
	by         fsm.Requester
	leadership *servers.Leadership
	journal    *journal.Journal
	// results has room for all changes in flight.
	results  chan restoredChange
	inFlight int
	done     api.RestoreReport
}

// restoredChange is a change and the registry's result for it.
type restoredChange struct {
	change fsm.Change
	err    error
}

// restoreOwner receives the result of one change from the journal.
type restoreOwner struct {
	change  fsm.Change
	results chan<- restoredChange
}

// Complete implements journal.Completer.
func (o restoreOwner) Complete(_ uint64, err error) { o.results <- restoredChange{o.change, err} }

// run proposes the changes, and blocks until all of them are applied.
func (p *restoration) run(ctx context.Context, changes iter.Seq[fsm.Change]) error {
	for c := range changes {
		if p.inFlight == restoreWindow {
			if err := p.awaitNext(ctx); err != nil {
				return err
			}
		}
		if _, err := p.journal.Append(c.AskedBy(p.by), restoreOwner{c, p.results}); err != nil {
			return err
		}
		p.inFlight++
	}
	for p.inFlight > 0 {
		if err := p.awaitNext(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitJournal blocks until every change currently in the journal has been applied. After a Resync,
// those changes include the registrations of this replica's nsqds. awaitJournal gives up if restoreWait
// passes without progress.
func (p *restoration) awaitJournal(ctx context.Context) error {
	for last := p.journal.Newest(); p.journal.Applied.Load() < last; {
		ctx, cancel := context.WithTimeout(ctx, restoreWait)
		err := p.journal.Wait(ctx, min(last, p.journal.Applied.Load()+1))
		cancel()
		if err != nil {
			return p.stalled()
		}
	}
	return nil
}

// awaitNext blocks until the next change is applied, for restoreWait at most.
func (p *restoration) awaitNext(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, restoreWait)
	defer cancel()
	select {
	case result := <-p.results:
		p.inFlight--
		return p.count(result)
	case <-ctx.Done():
		return p.stalled()
	}
}

// stalled returns the error for a change that was not applied in time.
func (p *restoration) stalled() error {
	if !p.leadership.Term().HasLeader() {
		return api.ErrNoLeader
	}
	return api.ErrNotCommitted
}

// count adds the result of one change to the report.
func (p *restoration) count(result restoredChange) error {
	topics, channels := &p.done.TopicsRemoved, &p.done.ChannelsRemoved
	switch {
	case errors.Is(result.err, fsm.ErrHeld):
		topics, channels = &p.done.TopicsKept, &p.done.ChannelsKept
	case result.err != nil:
		return result.err
	case result.change.Kind != fsm.KindPrune:
		topics, channels = &p.done.TopicsCreated, &p.done.ChannelsCreated
	default:
		name := api.RegistryName{Topic: result.change.Topic, Channel: result.change.Channel}
		p.done.Removed = append(p.done.Removed, name)
	}
	if result.change.Channel == "" {
		*topics++
	} else {
		*channels++
	}
	return nil
}

// topicContents is the part of a topic that a restore reproduces.
type topicContents struct {
	name string
	// exists is false for an ephemeral topic that is gone but still has a channel.
	exists bool
	// channels is sorted.
	channels []string
}

// contentsOf returns the topics of a state, sorted by name.
func contentsOf(s *fsm.State) []topicContents {
	all := make([]topicContents, 0, s.Counts().Topics)
	s.Contents(func(topic string, exists bool, channels []string) bool {
		all = append(all, topicContents{topic, exists, channels})
		return true
	})
	return all
}

// changesTo returns the changes that turn the first list of topics into the second. Both lists must
// be sorted by name.
func changesTo(present, wanted []topicContents) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for _, w := range wanted {
			p, _ := findTopic(present, w.name)
			if !yieldMissing(w, p, yield) {
				return
			}
		}
		for _, p := range present {
			w, found := findTopic(wanted, p.name)
			if !yieldSurplus(p, w, found, yield) {
				return
			}
		}
	}
}

func findTopic(in []topicContents, name string) (t topicContents, found bool) {
	i, found := slices.BinarySearchFunc(in, name, func(t topicContents, name string) int {
		return strings.Compare(t.name, name)
	})
	if !found {
		return topicContents{}, false
	}
	return in[i], true
}

// yieldMissing yields the changes that create a missing topic and its missing channels. It stops
// and returns false as soon as yield returns false.
func yieldMissing(wanted, present topicContents, yield func(fsm.Change) bool) bool {
	exists := present.exists
	if wanted.exists && !exists && !fsm.IsEphemeral(wanted.name) {
		exists = true
		if !yield(fsm.CreateTopic(wanted.name)) {
			return false
		}
	}
	if !exists {
		// The topic is not being created, so skip its channels. Creating a channel would create the
		// topic too.
		return true
	}
	for _, channel := range wanted.channels {
		if fsm.IsEphemeral(channel) || hasChannel(present.channels, channel) {
			continue
		}
		if !yield(fsm.CreateChannel(wanted.name, channel)) {
			return false
		}
	}
	return true
}

// yieldSurplus yields the changes that remove a topic's unwanted channels, and also the topic
// itself if isWanted is false. It stops and returns false as soon as yield returns false.
//
// The channels are removed one by one, because removing the topic has no effect while a session has
// it registered.
func yieldSurplus(present, wanted topicContents, isWanted bool, yield func(fsm.Change) bool) bool {
	for _, channel := range present.channels {
		if !hasChannel(wanted.channels, channel) && !yield(fsm.PruneChannel(present.name, channel)) {
			return false
		}
	}
	return isWanted || yield(fsm.Prune(present.name))
}

func hasChannel(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}
