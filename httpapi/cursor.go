package httpapi

import (
	"fmt"
	"strconv"
	"strings"
)

// clusterDigits is how many digits of the cluster ID a cursor holds. That many digits are enough to
// distinguish the clusters that one client may have seen.
const clusterDigits = 8

// cursor is a position in the log of a particular cluster. An index alone is ambiguous, because a
// recovered cluster reuses the indexes of the entries that were lost.
type cursor struct {
	// cluster is a prefix of the cluster ID. It is empty if the client did not send one.
	cluster string
	index   uint64
}

// cursorAt returns the cursor for an index in the given cluster's log.
func cursorAt(clusterID string, index uint64) cursor {
	return cursor{cluster: clusterID[:min(clusterDigits, len(clusterID))], index: index}
}

// append appends the cursor in the form 0123abcd-220, or 220 if it has no cluster.
func (c cursor) append(b []byte) []byte {
	if c.cluster != "" {
		b = append(append(b, c.cluster...), '-')
	}
	return strconv.AppendUint(b, c.index, 10)
}

// String returns the cursor in the form that parseCursor accepts.
func (c cursor) String() string { return string(c.append(nil)) }

// parseCursor parses a cursor, with or without a cluster.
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

// isOf reports whether the cursor belongs to the given cluster. A cursor without a cluster matches
// any.
func (c cursor) isOf(clusterID string) bool { return strings.HasPrefix(clusterID, c.cluster) }
