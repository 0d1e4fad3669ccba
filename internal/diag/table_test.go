package diag

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A kind without a row would be treated as if it came from a later release.
func TestEveryKindHasARow(t *testing.T) {
	source, err := os.ReadFile("kinds.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared []string
	for _, match := range regexp.MustCompile(`= "(\w+)"`).FindAllSubmatch(source, -1) {
		declared = append(declared, string(match[1]))
	}
	slices.Sort(declared)
	if rows := slices.Sorted(slices.Values(Kinds())); !slices.Equal(declared, rows) {
		t.Errorf("declared: %q\nrows: %q", declared, rows)
	}
}

func TestIsVisible(t *testing.T) {
	mayRead := func(topic string) bool { return topic == "mine" }
	for _, c := range []struct {
		kind   string
		topics []string
		want   bool
	}{
		{Down, nil, true},
		{RestartBlocked, nil, false},
		{AuthDiffers, nil, false},
		{NsqdGone, nil, false},
		{NsqdGone, []string{"mine"}, true},
		{NsqdGone, []string{"mine", "theirs"}, false},
		{"from_a_later_release", nil, false},
	} {
		if got := IsVisible(api.Finding{Kind: c.kind, Topics: c.topics}, mayRead); got != c.want {
			t.Errorf("%s about %v: %v", c.kind, c.topics, got)
		}
	}
}

// The cause decides how a certificate finding is treated.
func TestCertificateFindingsAreToldApartByCause(t *testing.T) {
	for _, c := range []struct {
		cause api.Cause
		what  string
		want  effect
	}{
		{api.CauseClientExpiry, "reworded", noEffect},
		{api.CauseDistrust, "reworded", unfit},
		{api.CauseClusterExpiry, "reworded, for clients too", lockedOut},
	} {
		if got := kindOf(api.Finding{Kind: Certificate, Cause: c.cause, What: c.what}).effect; got != c.want {
			t.Errorf("cause %q, text %q: the effect is %d, want %d", c.cause, c.what, got, c.want)
		}
	}
}
