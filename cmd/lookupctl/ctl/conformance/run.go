package conformance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// step performs one action of a check and verifies the response.
type step func(*run) error

// run holds the state of a running check. In the arguments of steps, $ stands for the run's unique
// name.
type run struct {
	Target
	ctx    context.Context
	name   string
	writes bool // The check may modify the server.
	conns  []*conn
	nsqds  map[string]*conn
	conn   *conn           // the connection that commands are sent on
	header http.Header     // headers for subsequent requests
	topics map[string]bool // topics that the check may have created
}

func (r *run) play(steps []step) error {
	for _, s := range steps {
		if err := s(r); err != nil {
			return err
		}
	}
	return nil
}

// sequence returns a step that plays the given steps.
func sequence(steps ...step) step {
	return func(r *run) error { return r.play(steps) }
}

// longestName is the maximum length of a topic or channel name, in bytes.
const longestName = 64

const ephemeral = "#ephemeral"

// expand replaces the placeholders in a string. The placeholder $ stands for the run's name, and
// $MAX for that name padded to the maximum length. $OVER is one byte longer than $MAX, and $EPHMAX
// leaves room for the #ephemeral suffix.
func (r *run) expand(text string) string {
	long := func(n int) string { return r.name + strings.Repeat("x", n-len(r.name)) }
	return strings.NewReplacer("$MAX", long(longestName), "$OVER", long(longestName+1), "$EPHMAX",
		long(longestName-len(ephemeral)), "$", r.name).Replace(text)
}

// note schedules a topic for cleanup if the topic belongs to this check.
func (r *run) note(topic string) {
	if r.writes && strings.HasPrefix(topic, r.name) {
		r.topics[topic] = true
	}
}

// host returns the broadcast address of a fake nsqd. Names under .invalid never resolve.
func (r *run) host(nsqd string) string { return nsqd + "." + r.name + ".invalid" }

// cleanup disconnects the fake nsqds and deletes the check's topics, even if the context is
// canceled. The method returns the topics that it could not delete.
func (r *run) cleanup() []string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), cleanupTimeout)
	defer cancel()
	r.ctx = ctx
	r.header = nil
	for _, c := range r.conns {
		c.hangUp()
	}
	var left []string
	for _, topic := range slices.Sorted(maps.Keys(r.topics)) {
		a, err := r.request(http.MethodPost, "/topic/delete?topic="+url.QueryEscape(topic))
		if err != nil || a.status != http.StatusOK {
			left = append(left, topic)
		}
	}
	return left
}

// retryFor calls attempt repeatedly. It stops when a call succeeds or the time limit has passed.
// Retrying is necessary because a server may take a moment to expose a change or to notice a closed
// connection.
func (r *run) retryFor(limit time.Duration, attempt func() error) error {
	pause := 5 * time.Millisecond
	for start := time.Now(); ; pause = min(2*pause, time.Second) {
		err := attempt()
		if !errors.As(err, new(*unexpected)) || time.Since(start) > limit || !await.Sleep(r.ctx, pause) {
			return err
		}
	}
}

// afterLifetime returns a step that retries the given steps until they succeed, for up to the
// longest tombstone lifetime.
func afterLifetime(steps ...step) step {
	return func(r *run) error {
		return r.retryFor(r.lifetime, func() error { return r.play(steps) })
	}
}

// reachable checks both addresses of the server and returns the version that it reports.
func (t Target) reachable(ctx context.Context) (string, error) {
	r := run{Target: t, ctx: ctx}
	var info struct {
		Version string `json:"version"`
	}
	a, err := r.request(http.MethodGet, "/info")
	if err != nil {
		return "", fmt.Errorf("no response over HTTP: %w", err)
	}
	_ = a.decode(&info) // The http-info check reports a malformed response.
	c, err := t.dial(ctx)
	if err != nil {
		return info.Version, fmt.Errorf("cannot connect to the TCP port: %w", err)
	}
	c.hangUp()
	return info.Version, nil
}
