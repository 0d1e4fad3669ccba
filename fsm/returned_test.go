package fsm

import (
	"strings"
	"testing"
)

// Each case begins after the deletion of t/c. The nsqd a has the topic, and b has not. young has it too, but has sent
// no PING yet. late and other have connected since the deletion.
func TestReturnedChannels(t *testing.T) {
	const a, b, young, late, other = 2, 3, 4, 11, 12
	back := Register(late, "t", "c")
	for name, c := range map[string]struct {
		changes []Change
		want    string
	}{
		"a reconnecting nsqd": {[]Change{back}, "t/c late"},
		"two of them": {[]Change{Register(late, "t", ""), Register(other, "t", "c"), back},
			"t/c late other"},
		"a name that was never deleted":   {[]Change{Register(late, "t", "d")}, ""},
		"a consumer":                      {[]Change{Register(a, "t", "c"), back}, ""},
		"a consumer before a PING":        {[]Change{Register(young, "t", "c")}, ""},
		"a consumer on a new nsqd":        {[]Change{Settle(late), back}, ""},
		"a consumer after the return":     {[]Change{back, Register(a, "t", "c")}, ""},
		"a consumer after another topic":  {[]Change{back, Register(a, "s", ""), Register(a, "t", "c")}, ""},
		"a consumer of another channel":   {[]Change{back, Register(a, "t", "d")}, "t/c late"},
		"a fetch":                         {[]Change{back, Register(b, "t", ""), Register(b, "t", "c")}, "t/c b late"},
		"a fetch that is mentioned first": {[]Change{back, Register(b, "t", "c")}, "t/c b late"},
		"a consumer after a fetch":        {[]Change{back, Register(b, "t", "c"), Register(a, "t", "c")}, ""},
		"a declaration before":            {[]Change{declare("t", "c"), back}, ""},
		"a declaration after":             {[]Change{back, declare("t", "c")}, ""},
		"an old list after":               {[]Change{back, create(DeclareIfNew, "t", "c")}, "t/c late"},
		"a second deletion":               {[]Change{back, DeleteChannel("t", "c"), Register(a, "t", "c")}, ""},
		"the topic's deletion":            {[]Change{back, DeleteTopic("t")}, ""},
		"the nsqd has left again":         {[]Change{back, CloseSession(late)}, ""},
	} {
		for _, reloads := range []bool{false, true} {
			j := currentJournal(t)
			for _, host := range []string{"a", "b", "young"} {
				j.identify(nsqd(host))
			}
			j.send(Register(a, "t", "c"), Settle(a), Settle(b), Register(young, "t", ""), DeleteChannel("t", "c"),
				CreateTopic("u"))
			j.identify(nsqd("late"))
			j.identify(nsqd("other"))
			for _, change := range c.changes {
				if reloads {
					j.reload()
				}
				before := j.r.State()
				was := returned(before)
				if j.send(change); returned(before) != was {
					t.Errorf("%s: %+v has changed an earlier state", name, change)
				}
			}
			if reloads {
				j.reload()
			}
			for _, state := range []*State{j.r.State(), j.r.State().Fork().State()} {
				if got := returned(state); got != c.want {
					t.Errorf("%s, snapshots %t: %q, want %q", name, reloads, got, c.want)
				}
			}
		}
	}
}

func returned(s *State) string {
	var words []string
	for name, nsqds := range s.ReturnedChannels {
		words = append(words, name.Topic+"/"+name.Channel)
		for _, k := range nsqds {
			words = append(words, k.Address)
		}
	}
	return strings.Join(words, " ")
}
