package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	examineEvery    = 500 * time.Millisecond
	convergeTimeout = 30 * time.Second
)

// examine repeatedly records every replica's status and fingerprint, until ctx is canceled. The
// fingerprints are taken at an index that all replicas have applied.
func (t *Traffic) examine(ctx context.Context) {
	for ctx.Err() == nil {
		t.compare(ctx, t.askAll(ctx, false))
		fleet.Hold(ctx, examineEvery)
	}
}

// askAll records each replica's status.
func (t *Traffic) askAll(ctx context.Context, final bool) []history.Status {
	responses := make([]history.Status, len(t.fleet.Replicas))
	var all sync.WaitGroup
	for i, r := range t.fleet.Replicas {
		all.Go(func() {
			life := t.life(r.Name())
			s, err := r.Status(ctx)
			if err != nil {
				return
			}
			record := history.Status{
				Replica:     r.Name(),
				ID:          s.ID,
				At:          t.now(),
				Life:        life,
				Cluster:     s.ClusterID,
				Role:        s.Role,
				Term:        s.Term,
				Ready:       s.Ready,
				Applied:     s.AppliedIndex,
				Index:       s.Registry.Index,
				Fingerprint: s.Registry.Fingerprint,
				Divergences: s.Divergences,
				Final:       final,
			}
			for _, m := range s.Members {
				if m.Role != "none" {
					record.Members = append(record.Members, m.ID)
				}
			}
			responses[i] = record
			t.out.Add(record)
		})
	}
	all.Wait()
	return responses
}

// compare records the fingerprints of the responding replicas at an index that they have all
// applied.
func (t *Traffic) compare(ctx context.Context, responses []history.Status) {
	var common uint64
	for _, s := range responses {
		if s.Index > 0 && (common == 0 || s.Index < common) {
			common = s.Index
		}
	}
	var all sync.WaitGroup
	for i, s := range responses {
		if s.Index == 0 || s.Index == common {
			continue
		}
		all.Go(func() {
			a, err := t.fleet.Replicas[i].Get(ctx, fmt.Sprintf("/cluster/fingerprint?index=%d", common))
			var at struct {
				Index       uint64
				Fingerprint string
			}
			if err == nil && a.Status == http.StatusOK && json.Unmarshal(a.Body, &at) == nil {
				t.out.Add(history.Status{
					Replica:     s.Replica,
					At:          t.now(),
					Cluster:     s.Cluster,
					Index:       at.Index,
					Fingerprint: at.Fingerprint,
				})
			}
		})
	}
	all.Wait()
}

// conclude waits until all replicas have applied the same entries, and records their final status
// and the final state of each topic.
func (t *Traffic) conclude(ctx context.Context) error {
	_, err := fleet.Until(ctx, convergeTimeout, func() error {
		var first fleet.Status
		for i, r := range t.fleet.Replicas {
			s, err := r.Status(ctx)
			if err != nil {
				return err
			}
			if i == 0 {
				first = s
			}
			if s.AppliedIndex != first.AppliedIndex {
				return fmt.Errorf("%s has applied %d, and %s %d",
					t.fleet.Replicas[0].Name(), first.AppliedIndex, r.Name(), s.AppliedIndex)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the replicas did not converge: %w", err)
	}
	t.askAll(ctx, true)
	for _, topic := range t.topics {
		if err := t.concludeTopic(ctx, topic.name); err != nil {
			return err
		}
	}
	return nil
}

// concludeTopic does the final read of a topic, and records the result as the state that each
// /watch client must have reached.
func (t *Traffic) concludeTopic(ctx context.Context, topic string) error {
	o := history.Operation{Client: "concluder", Replica: t.fleet.Replicas[0].Name(), Topic: topic}
	_, err := fleet.Until(ctx, convergeTimeout, func() error {
		if !t.readLast(ctx, &o) {
			return fmt.Errorf("read topic %s for the last time: %d %s", topic, o.Status, o.Message)
		}
		return nil
	})
	if err != nil {
		return err
	}
	e := history.Event{Kind: "end", Topic: topic, Channels: o.Response.Channels, At: o.End}
	if o.Response.Exists {
		e.Index = o.Response.Index
	}
	for i := range watchers {
		e.Client = fmt.Sprint("watcher-", i+1)
		t.out.Add(e)
	}
	return nil
}
