package fsm

import (
	"fmt"
	"strings"
	"testing"
)

func topicTexts(rows []TopicRow, found int) string {
	return strings.Trim(fmt.Sprint(rows), "[]") + fmt.Sprintf(" of %d", found)
}

func TestFindTopics(t *testing.T) {
	l := newTape(t)
	j := l.journal("r1")
	a, b := j.identify(nsqd("a")), j.identify(nsqd("b"))
	j.send(Register(a, "orders", "billing"), Register(b, "orders", "archive"), Register(a, "Old-orders", ""),
		CreateTopic("idle"), CreateTopic("z"),
		Tombstone("orders", "b:4151"))
	state := l.r.State()
	for _, c := range []struct {
		q    Search
		idle bool
		want string
	}{
		{Search{Limit: 9}, false, "{Old-orders 0 1 0} {idle 0 0 0} {orders 2 1 1} {z 0 0 0} of 4"},
		{Search{Limit: 1, Skip: 1}, false, "{idle 0 0 0} of 4"},
		{Search{Limit: 1, Skip: 9}, false, " of 4"},
		{Search{Limit: 1, Text: "OLD"}, false, "{Old-orders 0 1 0} of 1"},
		{Search{Limit: 1, Text: "orders", Skip: 1}, false, "{orders 2 1 1} of 2"},
		{Search{Limit: 1}, true, "{idle 0 0 0} of 2"},
		{Search{Limit: 9, Visible: func(topic string) bool { return topic == "z" }}, false, "{z 0 0 0} of 1"},
	} {
		if got := topicTexts(state.FindTopics(c.q, c.idle)); got != c.want {
			t.Errorf("%+v, idle %v: %q, want %q", c.q, c.idle, got, c.want)
		}
	}
}

func TestFindProducers(t *testing.T) {
	l := newTape(t)
	j := l.journal("r1")
	info := nsqd("b")
	info.TopologyZone = "east"
	a, b := j.identify(nsqd("a")), j.identify(info)
	j.send(Register(a, "orders", ""), Register(b, "orders", ""), Register(b, "clicks", ""), SetActive(a, false))
	j.identify(nsqd("a"))
	for _, c := range []struct {
		q    Search
		want string // address, active flag and number of sessions
	}{
		{Search{Limit: 9}, "a true 2,b true 1, of 2"},
		{Search{Limit: 9, Skip: 1}, "b true 1, of 2"},
		{Search{Limit: 9, Text: "EAST"}, "b true 1, of 1"},
		{Search{Limit: 9, Visible: func(topic string) bool { return topic == "clicks" }}, "b true 1, of 1"},
	} {
		rows, found := l.r.State().FindProducers(c.q)
		got := ""
		for _, r := range rows {
			got += fmt.Sprintf("%s %v %d,", r.BroadcastAddress, r.Active, len(r.Sessions))
		}
		if got += fmt.Sprintf(" of %d", found); got != c.want {
			t.Errorf("%+v: %q, want %q", c.q, got, c.want)
		}
	}
}
