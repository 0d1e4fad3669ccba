package backup

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// topicsOf parses "t[c d]; u" as two topics that exist, the first with two channels. A topic in parentheses does not
// exist.
func topicsOf(text string) []topicContents {
	var all []topicContents
	for field := range strings.SplitSeq(text, ";") {
		name, channels, _ := strings.Cut(strings.TrimSuffix(strings.TrimSpace(field), "]"), "[")
		if name == "" {
			continue
		}
		bare := strings.Trim(name, "()")
		all = append(all, topicContents{name: bare, exists: bare == name, channels: strings.Fields(channels)})
	}
	return all
}

func TestChangesToContents(t *testing.T) {
	for _, c := range []struct{ now, wanted, changes string }{
		{"", "", ""},
		{"t[c]; u", "t[c]; u", ""},
		{"", "t[c d]; u", "+t +t/c +t/d +u"},
		{"t[c]", "t[d]", "+t/d -t/c"},
		{"t[c d]; u", "", "-t -t/c -t/d -u"},
		{"a; c", "b", "+b -a -c"},
		{"", "e#ephemeral[c x#ephemeral]", ""},
		{"e#ephemeral", "e#ephemeral[c x#ephemeral]", "+e#ephemeral/c"},
		{"e#ephemeral[c x#ephemeral]", "e#ephemeral", "-e#ephemeral/c -e#ephemeral/x#ephemeral"},
		{"e#ephemeral[c]", "", "-e#ephemeral -e#ephemeral/c"},
		{"", "t[x#ephemeral]", "+t"},
		{"(e#ephemeral)[c]", "(e#ephemeral)[c]", ""},
		{"(e#ephemeral)[c]", "e#ephemeral[c d]", ""},
		{"e#ephemeral", "(e#ephemeral)[c]", "+e#ephemeral/c"},
		{"", "(e#ephemeral)[c]", ""},
		{"(e#ephemeral)[c]", "", "-e#ephemeral -e#ephemeral/c"},
	} {
		var got []string
		for change := range changesTo(topicsOf(c.now), topicsOf(c.wanted)) {
			sign := "+"
			if change.Kind == fsm.KindPrune {
				sign = "-"
			}
			got = append(got, sign+strings.TrimSuffix(change.Topic+"/"+change.Channel, "/"))
		}
		if text := strings.Join(got, " "); text != c.changes {
			t.Errorf("from %q to %q: %q, want %q", c.now, c.wanted, text, c.changes)
		}
		for n := range got {
			left := n
			for range changesTo(topicsOf(c.now), topicsOf(c.wanted)) {
				if left--; left < 0 {
					break // The runtime panics if the iterator ignores this.
				}
			}
		}
	}
}
