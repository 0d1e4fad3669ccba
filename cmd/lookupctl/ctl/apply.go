package ctl

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

const (
	applyPath = "/topics/apply"
	// applyBatchBytes is the size at which a request body is closed. Small batches are cheap to
	// repeat, and stay below the 1 MiB that nginx accepts by default.
	applyBatchBytes = 1_000_000
)

// makeChanges performs the creations and deletions in changes. If the server does not support
// applyPath, as with nsqlookupd, it sends one request per change. Failing to create a channel on an
// nsqd does not stop it; the last such failure is returned as missed.
func (p *program) makeChanges(ctx context.Context, changes []topology.Change) (missed, err error) {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c topology.Change) bool {
		return c.Action != topology.Create && c.Action != topology.Delete
	})
	if _, err = p.makeTogether(ctx, changes); lacksApply(err) {
		err = p.makeEach(ctx, changes)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; run the command again to resume", err)
	}
	changes = slices.DeleteFunc(changes, func(c topology.Change) bool {
		return c.Action != topology.Create || len(c.Nsqds) == 0
	})
	nsqds := p.nsqdAPI()
	defer nsqds.HTTP.CloseIdleConnections()
	var mu sync.Mutex // guards missed
	err = forEach(ctx, p, "creating channels on nsqds", changes, func(ctx context.Context, c topology.Change) error {
		if failure := p.createAt(ctx, nsqds, c); failure != nil {
			mu.Lock()
			defer mu.Unlock()
			missed = failure
		}
		return nil
	})
	return missed, err
}

// lacksApply reports whether err means that the server does not support applyPath.
func lacksApply(err error) bool {
	var r *refusal
	return errors.As(err, &r) && (r.status == http.StatusNotFound || r.status == http.StatusMethodNotAllowed)
}

// rejectsName reports whether err means that a topic or channel name is invalid.
func rejectsName(err error) bool {
	var r *refusal
	return errors.As(err, &r) && (r.code == "INVALID_ARG_TOPIC" || r.code == "INVALID_ARG_CHANNEL")
}

// createAt creates a channel on each nsqd that lacks it, and returns the last failure.
func (p *program) createAt(ctx context.Context, nsqds nsqdapi.Client, c topology.Change) (missed error) {
	for _, nsqd := range c.Nsqds {
		if failure := nsqds.CreateChannel(ctx, nsqd, c.Topic, c.Channel); failure != nil {
			p.note("channel %s of topic %s: %v", c.Channel, c.Topic, failure)
			missed = failure
		}
	}
	return missed
}

// makeTogether sends changes to applyPath in batches, and returns how many are known to be
// committed. Deletions go first, because they may free up room under the registry's limits.
func (p *program) makeTogether(ctx context.Context, changes []topology.Change) (made int, err error) {
	var deletions, creations []topology.Change
	for _, change := range changes {
		change.Nsqds = nil // The replica does not need them.
		if change.Action == topology.Delete {
			deletions = append(deletions, change)
		} else {
			creations = append(creations, change)
		}
	}
	changes = append(deletions, creations...)

	var shown atomic.Int64
	defer p.progress(func() string { return fmt.Sprintf("committing changes: %d of %d", shown.Load(), len(changes)) })()
	c := p.client.forReplicas(p.flags.longTimeout, p.client.addrs...)
	for made < len(changes) {
		var body bytes.Buffer
		end, lines := made, json.NewEncoder(&body)
		for ; end < len(changes) && body.Len() < applyBatchBytes; end++ {
			if err := lines.Encode(changes[end]); err != nil {
				return made, err
			}
		}
		// The retry period starts after the first attempt, because a stalled attempt could use all
		// of it.
		send := func() error { return c.postBody(ctx, applyPath, body.Bytes()) }
		if err = send(); canRetry(err) {
			err = p.untilLed(ctx, send)
		}
		if err != nil {
			return made, err
		}
		made = end
		shown.Store(int64(made))
	}
	return made, nil
}

// postBody POSTs a JSON body, failing over as described at tryEach.
func (c *client) postBody(ctx context.Context, path string, body []byte) error {
	return c.tryEach(ctx, http.MethodPost, path, func(base string) error {
		ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("timed out after %s", c.timeout))
		defer cancel()
		return c.exchange(ctx, http.MethodPost, base, path, nil, func(r *http.Request) {
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
			r.Header.Set("Content-Type", "application/json")
		}, nil)
	})
}

// makeEach sends one request per change.
func (p *program) makeEach(ctx context.Context, changes []topology.Change) error {
	for _, step := range []struct {
		action, doing, path string
		channels            bool
	}{
		{topology.Create, "creating topics", "/topic/create", false},
		{topology.Create, "creating channels", "/channel/create", true},
		{topology.Delete, "deleting channels", "/channel/delete", true},
		{topology.Delete, "deleting topics", "/topic/delete", false},
	} {
		chosen := slices.DeleteFunc(slices.Clone(changes), func(c topology.Change) bool {
			return c.Action != step.action || (c.Channel != "") != step.channels
		})
		err := forEach(ctx, p, step.doing, chosen, func(ctx context.Context, c topology.Change) error {
			err := p.post(ctx, step.path, entry{topic: c.Topic, channel: c.Channel})
			var r *refusal
			if step.action == topology.Delete && errors.As(err, &r) && r.status == http.StatusNotFound {
				return nil // Someone else has already deleted it.
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", step.doing, err)
		}
	}
	return nil
}
