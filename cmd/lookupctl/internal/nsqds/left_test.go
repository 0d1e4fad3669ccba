package nsqds

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

func TestMessagesLeft(t *testing.T) {
	const topics = `"topics":[
		{"topic_name":"done","depth":0,"message_count":7,"channels":[
			{"channel_name":"c","depth":0,"in_flight_count":0,"deferred_count":0,"client_count":1}]},
		{"topic_name":"orders","depth":1,"message_count":9,"channels":[
			{"channel_name":"archive","depth":2,"in_flight_count":3,"deferred_count":4,"client_count":1},
			{"channel_name":"mail","depth":5,"in_flight_count":0,"deferred_count":0,"client_count":0},
			{"channel_name":"slow","depth":1,"client_count":2,"paused":true}]},
		{"topic_name":"quiet","paused":true,"channels":[{"channel_name":"c","depth":1,"client_count":1},
			{"channel_name":"empty","paused":true}]},
		{"topic_name":"unread","depth":2,"message_count":2,"channels":[]},
		{"topic_name":"waits","depth":3,"message_count":3,"paused":true,"channels":[{"channel_name":"c"}]}]`
	const want = "22 left: orders 16 (channel mail has no consumer, channel slow is paused), quiet 1, " +
		"unread 2 (the topic has no channel), waits 3 (the topic is paused)"
	var s nsqdapi.Stats
	err := json.Unmarshal([]byte("{"+topics+"}"), &s)
	if left := countLeft(s); err != nil || left.String() != want || left.Received != 21 {
		t.Errorf("%s of %d, %v; want %s", left, left.Received, err, want)
	}
	many := messagesLeft{
		Topics: []topicLeft{{Name: "a", Messages: 1}, {Name: "b"}, {Name: "c"}, {Name: "d"},
			{Name: "e"}, {Name: "f"}, {Name: "g"}},
	}
	if got := many.String(); got != "1 left: a 1, b 0, c 0, d 0, e 0, and 2 more topics" {
		t.Error(got)
	}
}

func TestNegativeDepth(t *testing.T) {
	for _, c := range []struct{ topic, channel, want string }{
		{`"depth":0`, `"depth":-7,"backend_depth":-7`, "at least 1 left: t 1;"},
		{`"depth":0`, `"depth":-1,"backend_depth":-1,"in_flight_count":1`, "at least 2 left"},
		{`"depth":0`, `"depth":0,"backend_depth":-3`, "at least 4 left"},
		{`"depth":0`, `"depth":-7,"paused":true`, "at least 1 left: t 1 (channel c is paused)"},
		{`"depth":-5,"backend_depth":-5,"paused":true`, `"depth":5`, "at least 6 left: t 6 (the topic is paused)"},
		{`"depth":0`, `"depth":5,"backend_depth":3`, "5 left"},
		{`"depth":0,"backend_depth":0`, `"depth":0,"backend_depth":0`, "0 left"},
	} {
		var s nsqdapi.Stats
		err := json.Unmarshal([]byte(`{"topics":[{"topic_name":"t",`+c.topic+
			`,"channels":[{"channel_name":"c","client_count":1,`+c.channel+`}]}]}`), &s)
		if got := countLeft(s).String(); err != nil || !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}

// An nsqd is safe to stop after several consecutive polls find it empty and without new messages.
func TestWatch(t *testing.T) {
	full := []topicLeft{{Name: "t", Messages: 1}}
	var w quietWatch
	for i, step := range []struct {
		left       messagesLeft
		done, busy bool
	}{
		{messagesLeft{Topics: full, Received: 5}, false, false},
		{messagesLeft{Received: 5}, false, false},
		{messagesLeft{Received: 5}, false, false},
		{messagesLeft{Received: 5}, false, false},
		{messagesLeft{Received: 6}, false, true}, // A client published another message.
		{messagesLeft{Received: 6}, false, false},
		{messagesLeft{Received: 6}, false, false},
		{messagesLeft{Received: 6}, true, false},
		{messagesLeft{Topics: full, Received: 6}, false, false}, // The counts of one response are not read atomically.
		{messagesLeft{Received: 6}, false, false},
		{messagesLeft{Received: 6}, false, false},
		{messagesLeft{Received: 6}, false, false},
		{messagesLeft{Received: 0}, false, false}, // The nsqd has restarted.
	} {
		if busy := w.Busy(step.left); busy != step.busy {
			t.Errorf("look %d: busy %v", i, busy)
		}
		if done := w.Add(step.left); done != step.done {
			t.Errorf("look %d: done %v", i, done)
		}
	}
	w = quietWatch{}
	// An nsqd that never had a message is treated the same way.
	for i := range quietLooks + 1 {
		if done := w.Add(messagesLeft{}); done != (i == quietLooks) {
			t.Errorf("poll %d of an unused nsqd: done = %v", i, done)
		}
	}
}
