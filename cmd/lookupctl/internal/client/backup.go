package client

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// DownloadBackup passes store the snapshot of the first replica that has everything committed so far. If
// no replica is known to, it uses the one that has applied the most, and returns when that replica was
// last known to be current, or zero. n counts the bytes of the snapshot.
func (c *Client) DownloadBackup(
	ctx context.Context,
	n *atomic.Int64,
	store func(io.Reader) error,
) (confirmed bool, currentAt time.Time, err error) {
	var newest uint64
	for i, base := range c.Addrs {
		replica := c.WithAddrs(c.Timeout, base)
		// The topic does not matter. An error that a retry cannot cure is left for the download to report.
		err := replica.Do(ctx, http.MethodGet, "/channels", Params("topic", "backup", "consistency", Linearizable), nil)
		if IsDenied(err) {
			// A token for backups need not allow reads. The snapshot's header then has to tell.
			caughtUp, stored := replica.awaitCatchUp(ctx), false
			err := replica.download(ctx, SnapshotPath, n, func(body io.Reader) error {
				h, body := peekHeader(body)
				confirmed = !h.Unconfirmed && (!h.CurrentAt.IsZero() || (caughtUp && h.Version < marksSince))
				if stored = confirmed || len(c.Addrs) == 1; stored {
					return store(body)
				}
				if n.Store(0); h.Index > newest {
					c.Prefer(i)
					newest, currentAt = h.Index, h.CurrentAt
				}
				return nil
			})
			if stored {
				c.Prefer(i)
				return confirmed, time.Time{}, err
			}
			continue
		}
		if confirmed = !CanRetry(err) && !isForeign(err); confirmed {
			c.Prefer(i)
			currentAt = time.Time{}
			break
		}
		if s, err := replica.Status(ctx); err == nil && s.AppliedIndex > newest {
			c.Prefer(i)
			newest, currentAt = s.AppliedIndex, time.Time{}
			if s.LastContactMS >= 0 {
				age := time.Duration(s.LastContactMS) * time.Millisecond
				currentAt = c.clock().Add(-age).UTC().Truncate(time.Second)
			}
		}
	}
	source := c.Serving()
	err = c.download(ctx, SnapshotPath, n, store)
	return confirmed && c.Serving() == source, currentAt, err
}

// peekHeader returns the header of a snapshot, or zero if it has none, and a reader of the whole snapshot.
func peekHeader(body io.Reader) (h snapfile.Header, whole io.Reader) {
	var start bytes.Buffer
	if f, err := snapfile.NewReader(io.TeeReader(body, &start)); err == nil {
		h = f.Header
	}
	return h, io.MultiReader(&start, body)
}

// marksSince is the first release that marks a stale snapshot. Exactly the earlier ones sort before it.
const marksSince = "0.6.0"

// caughtUpLine matches the age of the registry in /readyz?verbose, as releases before 0.6.0 print it.
var caughtUpLine = regexp.MustCompile(`(?m)^caught up with the leader: (\S+) ago$`)

// awaitCatchUp reports whether the replica catches up with the leader after the call has begun. This
// counts only for releases before 0.6.0, which have no other evidence that needs no permission. It must
// precede the download, although only the snapshot tells the release to a client that may not read.
func (c *Client) awaitCatchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, maxContact)
	defer cancel()
	for began := time.Now(); ; {
		waited := time.Since(began)
		line := caughtUpLine.FindSubmatch(c.fetch(ctx, http.MethodGet, c.Serving(), "/readyz?verbose", nil, nil).body)
		if line == nil {
			return false
		}
		if age, err := time.ParseDuration(string(line[1])); err == nil && age <= waited {
			return true
		}
		await.Sleep(ctx, 50*time.Millisecond)
	}
}
