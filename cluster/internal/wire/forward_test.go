package wire

import (
	"fmt"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// The sender of a forwarded batch gets the same error as from a Raft of its own.
func TestAnswersToBatches(t *testing.T) {
	for _, c := range []struct{ err, want error }{
		{nil, nil}, {&fsm.GapError{Expected: 7}, &fsm.GapError{Expected: 7}},
		{&fsm.IncarnationError{Known: 1 << 40}, &fsm.IncarnationError{Known: 1 << 40}},
		{fsm.ErrNotOpen, fsm.ErrNotOpen}, {ErrRefused, ErrRefused}, {ErrCut, errForward},
	} {
		if c.err != nil {
			c.err = fmt.Errorf("commit: %w", c.err)
		}
		if got := decodeAnswer(encodeAnswer(c.err)); fmt.Sprintf("%T %v", got, got) != fmt.Sprintf("%T %v",
			c.want, c.want) {
			t.Errorf("%v: %v, want %v", c.err, got, c.want)
		}
	}
}
