package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	const file = "[topics]\nahead = []\norders = [\"audit\", \"billing\"]\n\"orders.eu\" = [\"billing\"]\n"
	got, err := Parse(file)
	if err != nil || got.String() != file {
		t.Errorf("%v\n%s", err, got)
	}
	if got, err := Parse("[topics]\nt = [\"b\", \"a\", \"b\"]"); err != nil ||
		!slices.Equal(got["t"], []string{"a", "b"}) {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := Parse("[topics]"); err != nil || len(got) != 0 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestBadFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                                "missing [topics] table",
		"[topics":                         "line 1",
		"orders = []":                     "unknown key orders; topics belong under [topics]",
		"[topics]\norders.eu = []":        `quote names that contain dots, such as "orders.x"`,
		"[topics]\norders = \"billing\"":  "a list of channels",
		"[topics]\norders = [1]":          "channel 1 must be a string",
		"[topics]\norders = [\"a b\"]":    `channel "a b": names must be 1 to 64`,
		"[topics]\n\"t#ephemeral\" = []":  "topic t#ephemeral is ephemeral",
		"[topics]\nt = [\"c#ephemeral\"]": "channel c#ephemeral is ephemeral",
		"[topics]\n\"a!\" = []\nb = [\"\"]": "line 2: topic \"a!\": names must be 1 to 64 characters from . _ - a-z " +
			"A-Z 0-9\nline 3: channel \"\"",
	} {
		if got, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want %q", text, got, err, want)
		}
	}
}

func TestIsValidName(t *testing.T) {
	long := strings.Repeat("x", 54)
	for name, want := range map[string]bool{
		"a.B_9-": true, long + "#ephemeral": true, long + "x#ephemeral": false, "#ephemeral": false, "a b": false,
	} {
		if IsValidName(name) != want {
			t.Errorf("%q is valid: %t", name, !want)
		}
	}
}

func TestLasting(t *testing.T) {
	got := Topics{"a#ephemeral": {"c"}, "b": {"y", "x", "c#ephemeral"}}.Lasting()
	if want := (Topics{"b": {"x", "y"}}); !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestPlan(t *testing.T) {
	declared := Topics{"new": {"c"}, "same": {"a"}, "changed": {"a", "b"}}
	present := Topics{"same": {"a"}, "changed": {"b", "old", "used"}, "old": {"c"}, "used": {"c"}}
	isHeld := func(topic, channel string) bool { return topic == "used" || channel == "used" }
	for prune, want := range map[bool]string{
		false: "create changed/a, undeclared changed/old, undeclared changed/used, create new/, create new/c, " +
			"undeclared old/, undeclared used/",
		true: "create changed/a, delete changed/old, held changed/used, create new/, create new/c, " +
			"delete old/, held used/",
	} {
		var steps []string
		for _, c := range Plan(declared, present, prune, isHeld) {
			steps = append(steps, c.Action+" "+c.Topic+"/"+c.Channel)
		}
		if got := strings.Join(steps, ", "); got != want {
			t.Errorf("planned\n%s\nwant\n%s", got, want)
		}
	}
	if changes := Plan(declared, declared, true, isHeld); len(changes) != 0 {
		t.Errorf("plan for a matching registry is not empty: %v", changes)
	}
}

// Comparing each channel with every other would take several minutes.
func TestPlanOfATopicWithManyChannels(t *testing.T) {
	const n = 300_000
	channels := make([]string, n+1)
	for i := range channels {
		channels[i] = fmt.Sprintf("worker-%06d", i)
	}
	planned := make(chan []Change, 1)
	declared, present := Topics{"t": channels[:n]}, Topics{"t": channels[1:]}
	go func() { planned <- Plan(declared, present, false, nil) }()
	select {
	case changes := <-planned:
		want := []Change{{Create, "t", channels[0], nil}, {Undeclared, "t", channels[n], nil}}
		if got := fmt.Sprint(changes); got != fmt.Sprint(want) {
			t.Errorf("the plan is %.200s", got)
		}
	case <-time.After(time.Minute):
		t.Fatal("there is no plan after a minute")
	}
}
