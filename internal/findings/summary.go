package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Summarize says in two sentences how the cluster is. The status must have everything else.
func Summarize(s *api.Status) api.Summary {
	v, leader := s.Voting, leaderOf(s)
	sum := api.Summary{
		Title: "All is well",
		Text:  fmt.Sprintf("%d of %d voters %s healthy", v.Able, v.Voters, are(v.Able)),
	}
	if len(s.Findings) > 0 && s.Findings[0].Severity != api.Note {
		sum.Severity = s.Findings[0].Severity
	}
	switch {
	case s.Role == api.RoleNone:
		sum.Title, sum.Text = s.Name+" is part of no cluster", "It is not ready to serve."
		if s.WaitingFor != "" {
			sum.Text = Sentence(s.WaitingFor)
		} else if s.ClusterID != "" {
			sum.Title = unheard(s.Name)
		}
		return sum
	case leader == "" && v.Able >= v.Needed && time.Duration(s.LeaderlessMS)*time.Millisecond < electing:
		return api.Summary{
			Severity: api.Warning,
			Title:    "A new leader is being elected",
			Text:     "Changes wait for it, " + lookupState(s) + ". That takes about a second.",
		}
	case leader == "" && isShutOut(s): // the others may have one
		return api.Summary{
			Severity: sum.Severity,
			Title:    s.Name + " is cut off: " + s.Findings[0].What,
			Text:     s.Name + " makes no changes, and " + lookupState(s) + ". The others may go on without it.",
		}
	case leader == "":
		sum.Severity, sum.Title = api.Problem, "Changes are stopped, "+lookupState(s)
	case len(s.Findings) > 0 && s.Findings[0].Kind == SplitBrain:
		sum.Title = "Split brain: this cluster has become two"
	case sum.Severity == api.Problem:
		what, _, _ := strings.Cut(s.Findings[0].What, ": ")
		sum.Title = "It works, but " + what
	case sum.Severity == api.Warning:
		sum.Title = "It works, but look at this soon"
	case v.Voters > 2 && v.MayFail == 0: // and no finding says why
		sum.Title = "A replica is starting"
	}
	switch {
	case v.Voters == 1 && v.Able == 1 && len(membersOf(s)) == 1:
		sum.Text = "One replica runs alone, so lookups end when it does"
	case v.Able < v.Needed:
		sum.Text += fmt.Sprintf(", and changes need %d", v.Needed)
	case v.MayFail == 0:
		sum.Text += ", and no other may fail"
	default:
		sum.Text += fmt.Sprintf(", and %d more may fail", v.MayFail)
	}
	if leader == "" {
		sum.Text += ". There is no leader."
	} else {
		sum.Text += ". " + leader + " leads."
	}
	return sum
}

// isShutOut reports whether the worst finding says why others refuse this replica, and it alone.
func isShutOut(s *api.Status) bool {
	return len(s.Findings) > 0 && slices.Contains([]string{ClockSkew, Certificate, KeyMismatch}, s.Findings[0].Kind) &&
		slices.Equal(s.Findings[0].Where, []string{s.Name})
}

// Sentence makes a sentence of a text that is written as a part of one.
func Sentence(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + strings.TrimSuffix(text[size:], ".") + "."
}

// Quote returns a text as one word of a shell. Names come from the network, and people copy these commands.
func Quote(text string) string {
	text = strings.Map(func(r rune) rune {
		if r == '`' || !unicode.IsPrint(r) { // a backtick ends a command in Do
			return '?'
		}
		return r
	}, text)
	if text != "" && strings.IndexFunc(text, func(r rune) bool {
		return r >= utf8.RuneSelf ||
			!unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.:,@%+/[]-", r)
	}) < 0 {
		if strings.HasPrefix(text, "-") {
			return "-- " + text // no flag
		}
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
