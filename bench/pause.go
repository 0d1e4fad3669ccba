package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// pauses holds the longest gaps between commits before and during a snapshot.
type pauses struct {
	before, during time.Duration
	// writing is the duration of the snapshot.
	writing time.Duration
}

func (p pauses) String() string {
	return fmt.Sprintf("%s without a snapshot; the snapshot takes %s",
		inSeconds.format(p.before.Seconds()), inSeconds.format(p.writing.Seconds()))
}

const (
	// writers is the number of concurrent clients that make changes. A replica takes a snapshot
	// after 8,192 log entries, and this many clients produce those entries within seconds.
	writers         = 16
	snapshotTimeout = 3 * time.Minute
	snapshotPoll    = 2 * time.Millisecond
)

type span struct{ from, to time.Time }

// snapshotPause makes changes at the leader until it has written a snapshot.
func (b *bench) snapshotPause(ctx context.Context, st *stage) (pauses, error) {
	leader, _, err := st.roles(ctx)
	if err != nil {
		return pauses{}, err
	}
	l := httpLoad{
		addresses: []string{leader.http},
		clients:   writers,
		method:    http.MethodPost,
		request: func(client, n int) string {
			return fmt.Sprintf("/channel/create?topic=pause-%d&channel=c%d", client, n)
		},
	}
	writing, stop := context.WithCancel(ctx)
	defer stop()
	var a *loadResult
	done := make(chan error, 1)
	go func() {
		var err error
		a, err = l.run(writing)
		done <- err
	}()
	taken, err := awaitSnapshot(ctx, filepath.Join(st.dir, leader.name, "snapshots"))
	stop()
	if err := errors.Join(err, <-done); err != nil {
		return pauses{}, err
	}
	slices.SortFunc(a.ended, time.Time.Compare)
	return gaps(a.ended, taken), nil
}

// awaitSnapshot waits until a snapshot is being written, and then until it is complete.
func awaitSnapshot(ctx context.Context, dir string) (span, error) {
	// Collect some commits before the snapshot as a baseline.
	const warm = 500 * time.Millisecond
	await.Sleep(ctx, warm)
	var s span
	err := until(ctx, snapshotPoll, snapshotTimeout, func(context.Context) error {
		if !unfinished(dir) {
			return errors.New("no snapshot has started")
		}
		s.from = time.Now()
		return nil
	})
	if err != nil {
		return s, err
	}
	err = until(ctx, snapshotPoll, snapshotTimeout, func(context.Context) error {
		if unfinished(dir) {
			return errors.New("the snapshot has not finished")
		}
		s.to = time.Now()
		return nil
	})
	return s, err
}

func unfinished(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return strings.HasSuffix(e.Name(), ".tmp")
	})
}

// gaps finds the longest intervals between consecutive commits. The commit times must be sorted.
// The start and end of the snapshot come from polling and are approximate, so a commit just before
// or after the snapshot counts as overlapping it.
func gaps(commits []time.Time, snapshot span) pauses {
	const margin = 10 * time.Millisecond
	p := pauses{writing: snapshot.to.Sub(snapshot.from)}
	for i := 1; i < len(commits); i++ {
		gap := commits[i].Sub(commits[i-1])
		switch {
		case commits[i].Before(snapshot.from.Add(-margin)):
			p.before = max(p.before, gap)
		case commits[i-1].Before(snapshot.to.Add(margin)):
			p.during = max(p.during, gap)
		}
	}
	return p
}
