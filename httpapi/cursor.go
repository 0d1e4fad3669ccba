package httpapi

import (
	"fmt"
	"strconv"
	"strings"
)

// clusterDigits is how many digits of a cluster's id tell it from every other cluster that a client may have known.
const clusterDigits = 8

// cursor is a place in the log of one cluster. An index alone is not, because a cluster that was recovered
// from one survivor writes other entries at the indexes that were lost.
type cursor struct {
	cluster string // the first digits of its id; "" when a client has named none
	index   uint64
}

// cursorAt returns the cursor of an index in the log of the cluster with that id.
func cursorAt(clusterID string, index uint64) cursor {
	return cursor{cluster: clusterID[:min(clusterDigits, len(clusterID))], index: index}
}

// append appends the cursor's text, like 0123abcd-220, or 220 without a cluster. parseCursor reads both.
func (c cursor) append(b []byte) []byte {
	if c.cluster != "" {
		b = append(append(b, c.cluster...), '-')
	}
	return strconv.AppendUint(b, c.index, 10)
}

// String returns what append appends.
func (c cursor) String() string { return string(c.append(nil)) }

// parseCursor reads a cursor. A number alone names no cluster.
func parseCursor(text string) (cursor, error) {
	cluster, digits, found := strings.Cut(text, "-")
	if !found {
		cluster, digits = "", text
	}
	index, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return cursor{}, fmt.Errorf("parse cursor: %w", err)
	}
	return cursor{cluster: cluster, index: index}, nil
}

// isOf reports whether the cursor names the cluster with that id, by its whole id or the beginning
// of it. One that names no cluster means whichever is asked.
func (c cursor) isOf(clusterID string) bool { return strings.HasPrefix(clusterID, c.cluster) }
