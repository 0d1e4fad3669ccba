package ctl

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// chooseBackupSource points the client at a replica that completes a linearizable read, and so has
// everything committed so far. If none does, it chooses the one that has applied the most, and returns
// when that replica was last known to be current, or zero.
func (c *client) chooseBackupSource(ctx context.Context) (confirmed bool, currentAt time.Time) {
	var newest uint64
	for i, base := range c.addrs {
		replica := c.withAddrs(c.timeout, base)
		// The topic does not matter. An error that a retry cannot cure is left for the download to report.
		err := replica.do(ctx, http.MethodGet, "/channels", params("topic", "backup", "consistency", linearizable), nil)
		if isDenied(err) {
			// A token for backups need not allow reads. The snapshot itself then has to tell.
			h := replica.snapshotHeader(ctx)
			if !h.Unconfirmed && !h.CurrentAt.IsZero() {
				c.current.Store(int64(i))
				return true, time.Time{}
			}
			if h.Index > newest {
				c.current.Store(int64(i))
				newest, currentAt = h.Index, h.CurrentAt
			}
			continue
		}
		if !canRetry(err) {
			c.current.Store(int64(i))
			return true, time.Time{}
		}
		if s, err := replica.status(ctx); err == nil && s.AppliedIndex > newest {
			c.current.Store(int64(i))
			newest, currentAt = s.AppliedIndex, time.Time{}
			if s.LastContactMS >= 0 {
				currentAt = c.clock().Add(-millis(s.LastContactMS)).UTC().Truncate(time.Second)
			}
		}
	}
	return false, currentAt
}

// snapshotHeader downloads a snapshot and returns only its header, which is zero after a failure.
func (c *client) snapshotHeader(ctx context.Context) (h snapfile.Header) {
	err := c.download(ctx, "/cluster/snapshot", new(atomic.Int64), func(body io.Reader) (err error) {
		h, err = verifySnapshot(body)
		return err
	})
	if err != nil {
		return snapfile.Header{}
	}
	return h
}

// staleness describes the age of an unconfirmed snapshot.
func (p *program) staleness(h snapfile.Header) string {
	const unconfirmed = "no leader confirmed that it is current"
	if h.CurrentAt.IsZero() {
		return unconfirmed + ", and the age of its data is unknown"
	}
	return fmt.Sprintf("%s, so it may lack the changes since %s, %s ago",
		unconfirmed, h.CurrentAt.Format(time.RFC3339), humanDuration(p.clock().Sub(h.CurrentAt)))
}
