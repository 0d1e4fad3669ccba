package ctl

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func obstacle(cause api.ObstacleCause, nsqds int, depth int64, summary string) api.Obstacle {
	return api.Obstacle{Cause: cause, Nsqds: nsqds, Depth: depth, Summary: summary}
}

// ordersQueues returns a topic on two nsqds. Its channel archive is healthy, and each of the others has one obstacle.
func ordersQueues() api.TopicQueues {
	const n1, n2 = "n1:4151", "::1:4151"
	return api.TopicQueues{
		Topic:  "orders",
		Nsqds:  2,
		ByNsqd: []api.NsqdBacklog{{Node: n1}, {Node: n2}},
		Channels: []api.ChannelQueues{{
			Channel: "archive", Depth: 1, InFlight: 2, Deferred: 3, Consumers: 4,
			ByNsqd: []api.NsqdDelivery{
				{Node: n1, Depth: 1, InFlight: 2, Deferred: 3, Consumers: 3}, {Node: n2, Consumers: 1},
			},
		}, {
			Channel: "audit", Depth: 30, Uncounted: true,
			Obstacles: []api.Obstacle{obstacle(api.NoConsumer, 2, 30, "no consumer")},
			ByNsqd:    []api.NsqdDelivery{{Node: n1, Depth: 10, Uncounted: true}, {Node: n2, Depth: 20}},
		}, {
			Channel: "billing", Depth: 731, Paused: true, Consumers: 2,
			Obstacles: []api.Obstacle{obstacle(api.ChannelPaused, 1, 731, "paused on 1 of 2 nsqds")},
			ByNsqd:    []api.NsqdDelivery{{Node: n1, Consumers: 1}, {Node: n2, Depth: 731, Paused: true, Consumers: 1}},
		}, {
			Channel: "fraud", Consumers: 1,
			Obstacles: []api.Obstacle{obstacle(api.ChannelMissing, 1, 0, "missing on 1 of 2 nsqds")},
			ByNsqd:    []api.NsqdDelivery{{Node: n1, Missing: true}, {Node: n2, Consumers: 1}},
		}},
	}
}

// pausedTopic returns a topic that is paused on all of its nsqds, and has a channel with consumers.
func pausedTopic(name string, nsqds int) api.TopicQueues {
	t := api.TopicQueues{
		Topic: name, Depth: 162, Paused: true, Nsqds: nsqds,
		Obstacles: []api.Obstacle{obstacle(api.TopicPaused, nsqds, 162, "paused")},
		Channels:  []api.ChannelQueues{{Channel: "archive", Consumers: int64(nsqds)}},
	}
	for i := range nsqds {
		node := fmt.Sprintf("n%d:4151", i+1)
		t.ByNsqd = append(t.ByNsqd, api.NsqdBacklog{Node: node, Paused: true})
		t.Channels[0].ByNsqd = append(t.Channels[0].ByNsqd, api.NsqdDelivery{Node: node, Consumers: 1})
	}
	return t
}

func queuesOf(topics ...api.TopicQueues) api.Queues {
	return api.Queues{Topics: append([]api.TopicQueues{}, topics...), Unanswered: []api.UnansweredNsqd{}}
}

func TestQueuesOfAllTopics(t *testing.T) {
	all := queuesOf(pausedTopic("clicks", 1), api.TopicQueues{Topic: "idle"}, ordersQueues())
	a := serve(t, routes{"GET /queues": okJSON(all)})
	lookupctl(t, a, "queues").want(t, 0, `TOPIC   CHANNEL  DEPTH  IN FLIGHT  DEFERRED  CONSUMERS  STATE
orders  billing  731    0          0         2          paused on 1 of 2
clicks  (topic)  162    -          -         -          topic paused
orders  audit    30+    0          0         0          no consumer
orders  archive  1      2          3         4          ok
clicks  archive  0      0          0         1          topic paused
idle    (topic)  0      -          -         -          on no nsqd
orders  fraud    0      0          0         1          missing on 1 of 2
`, "")
	document, _ := json.Marshal(all)
	lookupctl(t, a, "queues", "-o", "json").want(t, 0, string(document)+"\n", "")

	a.set("GET /queues", filtered(okJSON(all)))
	if r := lookupctl(t, a, "queues"); r.code != 0 || !strings.Contains(r.stderr.String(), "only the topics that it") {
		t.Errorf("with a limited token: exit code %d, %s", r.code, &r.stderr)
	}
}

func TestQueuesOfOneTopic(t *testing.T) {
	a := serve(t, routes{"GET /queues?topic=orders": okJSON(queuesOf(ordersQueues()))})
	lookupctl(t, a, "queues", "orders").want(t, 0, `CHANNEL  NSQD      DEPTH  IN FLIGHT  DEFERRED  CONSUMERS  STATE
billing  total     731    0          0         2          paused on 1 of 2
billing  n1:4151   0      0          0         1          ok
billing  ::1:4151  731    0          0         1          paused
audit    total     30+    0          0         0          no consumer
audit    n1:4151   10+    0          0         0          no consumer
audit    ::1:4151  20     0          0         0          no consumer
archive  total     1      2          3         4          ok
archive  n1:4151   1      2          3         3          ok
archive  ::1:4151  0      0          0         1          ok
fraud    total     0      0          0         1          missing on 1 of 2
fraud    n1:4151   -      -          -         -          missing
fraud    ::1:4151  0      0          0         1          ok

Channel audit: no consumer, with 30 messages waiting.
Start its consumer, or check its topic, channel and lookupd addresses. If nobody needs the channel, `+
		`see what deleting it would remove:
  lookupctl --addr http://a channel delete --from-nsqds --dry-run orders audit

Channel billing: paused on 1 of 2 nsqds, with 731 messages waiting.
Unless it was paused on purpose, unpause it in nsqadmin or with curl. An nsqd that requires TLS responds with 403, `+
		`and needs its HTTPS address and --cacert instead.
  curl -fsS -X POST 'http://[::1]:4151/channel/unpause?channel=billing&topic=orders'

Channel fraud: missing on 1 of 2 nsqds.
It gets none of the messages that are published there. Only if every nsqd of the topic needs it, declare it:
  lookupctl --addr http://a channel create orders fraud
`, "")
}

func TestQueuesAdvice(t *testing.T) {
	const allClear, missingFirst = "Nothing is paused", "missing channels below first"
	changed := func(t api.TopicQueues, change func(*api.TopicQueues)) api.TopicQueues {
		change(&t)
		return t
	}
	healthy := changed(ordersQueues(), func(t *api.TopicQueues) { t.Channels = t.Channels[:1] })
	for name, c := range map[string]struct {
		topic          api.TopicQueues
		want, unwanted []string
	}{
		"healthy":    {healthy, []string{allClear}, []string{"(topic)"}},
		"on no nsqd": {api.TopicQueues{Topic: "orders"}, []string{"No nsqd has this topic"}, []string{allClear}},
		"a topic that is slow to pass messages on": {
			changed(healthy, func(t *api.TopicQueues) { t.Depth = 5 }), []string{"(topic)  total     5"}, nil,
		},
		"an nsqd did not respond": {
			changed(healthy, func(t *api.TopicQueues) { t.Unanswered = 1 }), nil, []string{allClear},
		},
		"a consumer may be on the nsqd that did not respond": {
			changed(ordersQueues(), func(t *api.TopicQueues) { t.Unanswered = 1 }),
			[]string{"It may have one on an nsqd"}, []string{"channel delete"},
		},
		"paused topic": {pausedTopic("t#ephemeral", 10), []string{
			"archive  n1:4151   0      0          0         1          topic paused\n",
			"Topic t#ephemeral: paused, with 162 messages waiting.\n",
			"  curl -fsS -X POST 'http://n10:4151/topic/unpause?topic=t%23ephemeral'\n",
		}, []string{allClear, missingFirst, "likewise", "no consumer"}},
		"paused on many nsqds": {
			pausedTopic("t", 12), []string{"//n10:4151/", "# and likewise for 2 other nsqds"}, []string{"//n11:4151/"},
		},
		"paused, and a channel would miss the backlog": {
			changed(pausedTopic("t", 1), func(t *api.TopicQueues) { t.Channels = ordersQueues().Channels }),
			[]string{missingFirst}, nil,
		},
		"too large for rows of nsqds": {
			changed(ordersQueues(), func(t *api.TopicQueues) {
				t.Channels[2].ByNsqd, t.Channels[2].Obstacles[0].Nodes = nil, []string{"n7:4151"}
			}),
			[]string{"//n7:4151/channel/unpause"}, []string{"likewise"},
		},
		"a deleted channel is missing nowhere": {
			changed(ordersQueues(), func(t *api.TopicQueues) { t.Channels[3].Obstacles = nil }),
			nil, []string{"missing"},
		},
		"no channel": {
			changed(healthy, func(t *api.TopicQueues) {
				t.Topic, t.Channels, t.Obstacles = "t", nil, []api.Obstacle{obstacle(api.NoChannel, 2, 9, "no channel")}
			}),
			[]string{"Topic t: no channel, with 9 messages", "channel create t 'CHANNEL…'\n"}, []string{" ok\n"},
		},
		"consumers on some nsqds": {
			changed(ordersQueues(), func(t *api.TopicQueues) { t.Channels[2].Obstacles[0].Cause = api.PartlyConsumed }),
			[]string{"no consumer on 1 of 2\n", " lookup orders\n"}, nil,
		},
		"an ephemeral channel cannot be declared": {
			changed(ordersQueues(), func(t *api.TopicQueues) { t.Channels[3].Channel = "tail#ephemeral" }),
			[]string{"Its consumer creates it"}, []string{"channel create"},
		},
		"names that look like flags": {
			changed(ordersQueues(), func(t *api.TopicQueues) { t.Topic, t.Channels[3].Channel = "-t", "-c" }),
			[]string{"channel create -- -t -c\n", "--dry-run -- -t audit\n"}, nil,
		},
		"a cause of a later release": {
			changed(ordersQueues(), func(t *api.TopicQueues) { t.Channels[2].Obstacles[0].Cause = "throttled" }),
			[]string{"throttled on 1 of 2\n", "has no advice"}, []string{"curl"},
		},
		"text from an nsqd": {
			changed(pausedTopic("t", 1), func(t *api.TopicQueues) {
				t.ByNsqd[0].Node = "$(id)'\x1b[2J\n:4151"
				t.Obstacles[0].Summary = "paused\x1b[2J"
			}),
			[]string{`curl -fsS -X POST 'http://$(id)'\''`}, []string{"\x1b", "\n:4151"},
		},
	} {
		r := lookupctl(t, serve(t, routes{"GET /queues": okJSON(queuesOf(c.topic))}), "queues", "t")
		wantParts(t, name, r.stdout.String(), c.want, c.unwanted)
	}
}

func wantParts(t *testing.T, name, text string, want, unwanted []string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("%s: no %q in\n%s", name, part, text)
		}
	}
	for _, part := range unwanted {
		if strings.Contains(text, part) {
			t.Errorf("%s: %q in\n%s", name, part, text)
		}
	}
}

func TestQueuesNeverCountASilentNsqdAsEmpty(t *testing.T) {
	silent := api.Queues{
		Topics: []api.TopicQueues{
			{Topic: "clicks", Unanswered: 1, Channels: []api.ChannelQueues{{Channel: "archive"}}},
			{Topic: "idle", Nsqds: 1, Channels: []api.ChannelQueues{{Channel: "archive", Consumers: 1}}},
			{Topic: "orders", Nsqds: 1, Unanswered: 1, Channels: []api.ChannelQueues{
				{Channel: "audit", Depth: 7, Uncounted: true, Consumers: 1},
			}},
		},
		Unanswered: []api.UnansweredNsqd{{Node: "n2:4151", Cause: api.NsqdTimedOut, Reason: "no response in 2s"}},
	}
	a := serve(t, routes{"GET /queues": okJSON(silent)})
	const failure = "lookupctl: the counts omit 1 nsqd, so there may be more messages, and more that stops delivery\n"
	lookupctl(t, a, "queues").want(t, exitFailed, `TOPIC   CHANNEL  DEPTH  IN FLIGHT  DEFERRED  CONSUMERS  STATE
orders  audit    7+     0+         0+        1+         incomplete
clicks  archive  ?      ?          ?         ?          unknown
idle    archive  0      0          0         1          ok

Not counted: n2:4151: no response in 2s.
`, failure)
	document, _ := json.Marshal(silent)
	lookupctl(t, a, "queues", "-o", "json").want(t, exitFailed, string(document)+"\n", failure)
}

func TestQueuesErrors(t *testing.T) {
	lookupctl(t, serve(t, routes{}), "queues", "").want(t, exitUsage, "",
		"lookupctl: TOPIC is empty; see 'lookupctl queues --help'\n")
	for want, served := range map[string]routes{
		"topic oredrs does not exist; did you mean orders?": {
			"GET /queues": okJSON(queuesOf()), "GET /topics": ok(`{"topics":["orders"]}`),
		},
		"topic oredrs does not exist; list the topics": {"GET /queues": okJSON(queuesOf())},
		"this replica runs 1.5 or an earlier release": {
			"GET /info": ok(`{"version":"1.3.0","raftlookupd_version":"1.5.0"}`),
		},
		"this is nsqlookupd":                  {"GET /info": ok(`{"version":"1.3.0"}`)},
		"any proxy in between forwards":       {"GET /queues": reply(http.StatusNotFound, "no such page")},
		"check that this is a raftlookupd HT": {"GET /queues": ok(`{"topics":[]}`)},
		"FORBIDDEN: team may not read oredrs": {
			"GET /queues": reply(http.StatusForbidden, `{"message":"FORBIDDEN","reason":"team may not read oredrs"}`),
		},
	} {
		r := lookupctl(t, serve(t, served), "queues", "oredrs")
		if r.code != exitFailed || r.stdout.String() != "" || !strings.Contains(r.stderr.String(), want) {
			t.Errorf("want %q, got exit code %d, %s%s", want, r.code, &r.stdout, &r.stderr)
		}
	}
}
