package limits

import (
	"errors"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestAdmit(t *testing.T) {
	f := newLedgerFixture(t)
	f.apply(fsm.CreateTopic("a"))
	f.apply(fsm.CreateChannel("b", "one"))
	f.apply(fsm.CreateChannel("b", "two"))
	all := Max{Topics: 2, ChannelsPerTopic: 2, Registrations: 5}
	for name, c := range map[string]struct {
		limits        Max
		change        fsm.Change
		registrations int
		want          string // part of the refusal; "" for allowed
	}{
		"no limits":                      {Max{}, fsm.CreateTopic("new"), 1000, ""},
		"another topic":                  {all, fsm.CreateTopic("new"), 0, "there are 2 topics already"},
		"a topic that exists":            {all, fsm.CreateTopic("a"), 0, ""},
		"another topic with its channel": {all, fsm.CreateChannel("new", "c"), 0, "there are 2 topics already"},
		"another channel": {all, fsm.CreateChannel("b", "three"), 0,
			"topic b has 2 channels already"},
		"another channel of another one": {all, fsm.CreateChannel("a", "one"), 0, ""},
		"a channel that exists":          {all, fsm.Register(0, "b", "one"), 0, ""},
		"an nsqd registers a channel": {all, fsm.Register(0, "b", "three"), 0,
			"topic b has 2 channels already"},
		"an nsqd's last registration":     {all, fsm.Register(0, "a", ""), 5, ""},
		"an nsqd with many registrations": {all, fsm.Register(0, "a", ""), 6, "more than the 5 registrations"},
		"it may always unregister":        {all, fsm.Unregister(0, "a", ""), 0, ""},
		"deleting":                        {all, fsm.DeleteTopic("new"), 0, ""},
	} {
		limiter := New(Config{
			Max:       c.limits,
			Withholds: func() bool { return false },
			Journal:   journal.New("id", 1),
			Registry:  f.registry,
		})
		_, err := limiter.Admit(c.change, c.registrations)
		if (c.want == "" && err != nil) ||
			(c.want != "" && (!errors.Is(err, api.ErrLimit) || !strings.Contains(err.Error(), c.want))) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
