package diag

import (
	"strings"
	"testing"
)

func TestAdviceHasOnlyWholeCommands(t *testing.T) {
	const command = "`sudo sh -c 'stop && move && start'`"
	for _, before := range []int{maxConditionText - 10, maxConditionAdvice - len(command), maxConditionAdvice - 10} {
		text := strings.Repeat("x", before)
		want := text + command
		if len(want) > maxConditionAdvice {
			want = text + "…"
		}
		if got := truncateAdvice(text + command); got != want {
			t.Errorf("after %d bytes: %q", before, got[before:])
		}
	}
}
