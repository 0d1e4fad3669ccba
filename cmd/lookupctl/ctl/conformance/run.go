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

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// step does one thing, and compares the answer.
type step func(*run) error

// run is one check while it runs. In texts of its steps, $ stands for its name.
type run struct {
	Target
	ctx    context.Context
	name   string
	writes bool // it may change something
	conns  []*conn
	nsqds  map[string]*conn
	conn   *conn           // the one that commands are sent on
	header http.Header     // of the next requests
	topics map[string]bool // that the check may have created
}

func (r *run) play(steps []step) error {
	for _, s := range steps {
		if err := s(r); err != nil {
			return err
		}
	}
	return nil
}

// longestName is how long a name of a topic or channel may be, in bytes.
const longestName = 64

const ephemeral = "#ephemeral"

// expand puts names into a text. $ is the name of the check, and $MAX the same with the greatest length. $OVER is one
// byte longer, and $EPHMAX has room for the suffix #ephemeral.
func (r *run) expand(text string) string {
	long := func(n int) string { return r.name + strings.Repeat("x", n-len(r.name)) }
	return strings.NewReplacer("$MAX", long(longestName), "$OVER", long(longestName+1), "$EPHMAX",
		long(longestName-len(ephemeral)), "$", r.name).Replace(text)
}

// note has cleanup delete a topic, if it is one of the check.
func (r *run) note(topic string) {
	if !r.writes || !strings.HasPrefix(topic, r.name) {
		return
	}
	if r.topics == nil {
		r.topics = make(map[string]bool)
	}
	r.topics[topic] = true
}

// host returns the broadcast address of an nsqd. No name server knows a name in .invalid.
func (r *run) host(nsqd string) string { return nsqd + "." + r.name + ".invalid" }

// cleanup disconnects the nsqds, deletes the topics of the check, and returns those that are left. It works after the
// end of the context too.
func (r *run) cleanup() []string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), cleanupTimeout)
	defer cancel()
	r.ctx, r.header = ctx, nil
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

// until repeats a question until the answer is the expected one, or the time is over. A change may
// become visible a moment after its OK, and a closed connection is noticed a moment later.
func (r *run) until(limit time.Duration, ask func() error) error {
	pause := 5 * time.Millisecond
	for start := time.Now(); ; pause = min(2*pause, time.Second) {
		err := ask()
		var wrong *unexpected
		if !errors.As(err, &wrong) || time.Since(start) > limit || !await.Sleep(r.ctx, pause) {
			return err
		}
	}
}

// afterLifetime repeats steps until they succeed, for as long as a tombstone may last.
func afterLifetime(steps ...step) step {
	return func(r *run) error {
		return r.until(r.lifetime, func() error { return r.play(steps) })
	}
}

// reachable returns the version that the program reports, or an error that says which of its addresses does not answer.
func (t Target) reachable(ctx context.Context) (string, error) {
	r := run{Target: t, ctx: ctx}
	var info struct {
		Version string `json:"version"`
	}
	a, err := r.request(http.MethodGet, "/info")
	if err != nil {
		return "", fmt.Errorf("no answer over HTTP: %w", err)
	}
	_ = a.decode(&info) // a check of its own reports it
	c, err := t.dial(ctx)
	if err != nil {
		return info.Version, fmt.Errorf("no connection to the TCP port of nsqds: %w", err)
	}
	c.hangUp()
	return info.Version, nil
}
