package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// MaxHeadline is the maximum width of a headline. It leaves room for a label such as "WARNING" on
	// a line of 80 columns.
	MaxHeadline = 70

	// maxNames is the maximum number of replicas or addresses in one list in a finding.
	maxNames = 5
	// maxTopics is the maximum number of topics named in a finding.
	maxTopics = 10
	// maxCommands is the maximum number of similar commands suggested in a finding.
	maxCommands = 3
)

// Headline splits a finding's What field into the headline, which names the problem, and the
// details, which may be empty.
func Headline(what string) (headline, details string) {
	headline, details, _ = strings.Cut(what, ": ")
	return headline, details
}

// nameReplicas replaces the Replica placeholder in a finding's What field with the given names. If
// the names would make the headline too long, the headline gives only the number of replicas, and
// the names move to the details.
func nameReplicas(what string, names []string) string {
	list := joinNames(names)
	headline, details := Headline(what)
	named, _ := Headline(strings.ReplaceAll(what, diag.Replica, list))
	if len(named) <= MaxHeadline || !strings.Contains(headline, diag.Replica) {
		return strings.ReplaceAll(what, diag.Replica, list)
	}
	subject := plural(len(names), "a replica", Count(len(names), "replica"))
	what = strings.ReplaceAll(headline, diag.Replica, subject) + ": " + list
	if details != "" {
		what += "; " + strings.ReplaceAll(details, diag.Replica, list)
	}
	return what
}

// DisplayName returns a member's name, or the start of its ID if the name is unknown, as it can be after the loss of
// peers.json. It is only for text: programs match Finding.Where against Member.Name.
func DisplayName(m api.Member) string { return cmp.Or(m.Name, fmt.Sprintf("%.8s", m.ID)) }

// joinNames formats a list such as "r1, r2 and r3". A long list ends in "and 4 more".
func joinNames(names []string) string {
	switch n := len(names); {
	case n == 0:
		return "none"
	case n == 1:
		return names[0]
	case n > maxNames:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), n-maxNames)
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}

// joinTopics is like joinNames, but names up to maxTopics topics of a long list.
func joinTopics(topics []string) string {
	if len(topics) > maxTopics {
		return fmt.Sprintf("%s and %d more", strings.Join(topics[:maxTopics], ", "), len(topics)-maxTopics)
	}
	return joinNames(topics)
}

// distinct sorts names in place and removes duplicates.
func distinct(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// Count formats a number with a regular noun, as in "1 voter" or "3 voters".
func Count(n int, noun string) string {
	return fmt.Sprintf("%d %s", n, plural(n, noun, noun+"s"))
}

// plural returns the first string if n is 1, and the second otherwise.
func plural(n int, one, several string) string {
	if n == 1 {
		return one
	}
	return several
}

func isOrAre(n int) string { return plural(n, "is", "are") }

// formatDuration formats the absolute value of d. Longer durations get less precision: "6s", "1h5m", "3
// days".
func formatDuration(d time.Duration) string {
	d = d.Abs().Round(time.Second)
	switch {
	case d >= 48*time.Hour:
		return Count(int(d.Hours()/24), "day")
	case d >= time.Hour:
		return strings.TrimSuffix(d.Truncate(time.Minute).String(), "0s")
	}
	return d.String()
}

// Sentence capitalizes a clause and ends it with a period.
func Sentence(clause string) string { return capitalize(strings.TrimSuffix(clause, ".")) + "." }

func capitalize(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

// quoteArgs quotes several arguments for a shell, with one "--" before them if any looks like a flag.
func quoteArgs(args ...string) string {
	words := make([]string, len(args))
	prefix := ""
	for i, arg := range args {
		var flagLike bool
		if words[i], flagLike = strings.CutPrefix(diag.Quote(arg), "-- "); flagLike || strings.HasPrefix(arg, "-") {
			prefix = "-- "
		}
	}
	return prefix + strings.Join(words, " ")
}

// maxListedText is the length in bytes to which Abridge truncates each item.
const maxListedText = 160

// Abridge returns as much of a list as a finding can name, so that a Report stays small.
func Abridge(list []string) []string {
	var abridged []string
	for _, item := range list[:min(len(list), maxNames)] {
		abridged = append(abridged, diag.Truncate(item, maxListedText))
	}
	return abridged
}
