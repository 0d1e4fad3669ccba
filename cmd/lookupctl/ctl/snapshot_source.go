package ctl

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

const snapshotPath = "/cluster/snapshot"

// downloadBackup passes store the snapshot of the first replica that has everything committed so far. If
// no replica is known to, it uses the one that has applied the most, and returns when that replica was
// last known to be current, or zero. n counts the bytes of the snapshot.
func (c *client) downloadBackup(
	ctx context.Context,
	n *atomic.Int64,
	store func(io.Reader) error,
) (confirmed bool, currentAt time.Time, err error) {
	var newest uint64
	for i, base := range c.addrs {
		replica := c.withAddrs(c.timeout, base)
		// The topic does not matter. An error that a retry cannot cure is left for the download to report.
		err := replica.do(ctx, http.MethodGet, "/channels", params("topic", "backup", "consistency", linearizable), nil)
		if isDenied(err) {
			// A token for backups need not allow reads. The snapshot's header then has to tell.
			caughtUp, stored := replica.awaitCatchUp(ctx), false
			err := replica.download(ctx, snapshotPath, n, func(body io.Reader) error {
				h, body := peekHeader(body)
				confirmed = !h.Unconfirmed && (caughtUp || !h.CurrentAt.IsZero())
				if stored = confirmed || len(c.addrs) == 1; stored {
					return store(body)
				}
				if n.Store(0); h.Index > newest {
					c.current.Store(int64(i))
					newest, currentAt = h.Index, h.CurrentAt
				}
				return nil
			})
			if stored {
				c.current.Store(int64(i))
				return confirmed, time.Time{}, err
			}
			continue
		}
		if confirmed = !canRetry(err); confirmed {
			c.current.Store(int64(i))
			currentAt = time.Time{}
			break
		}
		if s, err := replica.status(ctx); err == nil && s.AppliedIndex > newest {
			c.current.Store(int64(i))
			newest, currentAt = s.AppliedIndex, time.Time{}
			if s.LastContactMS >= 0 {
				currentAt = c.clock().Add(-millis(s.LastContactMS)).UTC().Truncate(time.Second)
			}
		}
	}
	source := c.serving()
	err = c.download(ctx, snapshotPath, n, store)
	return confirmed && c.serving() == source, currentAt, err
}

// peekHeader returns the header of a snapshot, or zero if it has none, and a reader of the whole snapshot.
func peekHeader(body io.Reader) (h snapfile.Header, whole io.Reader) {
	var start bytes.Buffer
	if f, err := snapfile.NewReader(io.TeeReader(body, &start)); err == nil {
		h = f.Header
	}
	return h, io.MultiReader(&start, body)
}

// caughtUpLine matches the age of the registry in /readyz?verbose, as releases before 0.6.0 print it.
var caughtUpLine = regexp.MustCompile(`(?m)^caught up with the leader: (\S+) ago$`)

// awaitCatchUp reports whether the replica catches up with the leader after the call has begun. Releases
// before 0.6.0 do not mark a stale snapshot, and this is their only evidence that needs no permission.
func (c *client) awaitCatchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, maxContact)
	defer cancel()
	for began := time.Now(); ; {
		waited := time.Since(began)
		line := caughtUpLine.FindSubmatch(c.fetch(ctx, http.MethodGet, c.serving(), "/readyz?verbose", nil, nil).body)
		if line == nil {
			return false
		}
		if age, err := time.ParseDuration(string(line[1])); err == nil && age <= waited {
			return true
		}
		await.Sleep(ctx, 50*time.Millisecond)
	}
}

// staleness describes the age of an unconfirmed snapshot.
func (p *program) staleness(h snapfile.Header) string {
	const unconfirmed = "no leader confirmed that it is current"
	if h.CurrentAt.IsZero() {
		return unconfirmed + ", and the age of its data is unknown"
	}
	return fmt.Sprintf("%s, so it may lack the changes since %s, %s ago",
		unconfirmed, h.CurrentAt.Format(time.RFC3339), output.HumanDuration(p.clock().Sub(h.CurrentAt)))
}
