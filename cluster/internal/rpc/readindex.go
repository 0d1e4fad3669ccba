package rpc

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

const (
	// ReadIndexPath is where a leader answers with the index that a read must have applied.
	ReadIndexPath = "/read-index"
	// AgeHeader holds the age of the leader's answer in microseconds.
	AgeHeader = "X-Raftlookup-Age-Us"
	// MaxAge is the greatest age that is accepted.
	MaxAge = time.Hour
)

// FreshIndex asks a leader for the index that a read of level leader must have applied. age is how
// long ago the leader was last confirmed. answered reports whether the replica answered at all.
func (c *Client) FreshIndex(ctx context.Context, id string) (index uint64, age time.Duration, answered bool, err error) {
	a, err := c.call(ctx, id, ReadIndexPath+"?level="+consistency.Leader.String())
	if err != nil {
		return 0, 0, false, err
	}
	if err := a.err(id); err != nil {
		return 0, 0, true, err
	}
	if text := a.Header.Get(AgeHeader); text != "" {
		us, err := strconv.ParseInt(text, 10, 64)
		if err != nil || us < 0 || us > MaxAge.Microseconds() {
			return 0, 0, true, fmt.Errorf("the answer of replica %.8s… is of age %q", id, text)
		}
		age = time.Duration(us) * time.Microsecond
	}
	index, err = strconv.ParseUint(string(a.body), 10, 64)
	return index, age, true, err
}
