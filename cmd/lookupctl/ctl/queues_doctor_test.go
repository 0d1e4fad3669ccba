package ctl

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestDoctorNotesBacklogs(t *testing.T) {
	unread := func(name string, depth int64) api.ChannelQueues {
		return api.ChannelQueues{Channel: name, Obstacles: []api.Obstacle{obstacle(api.NoConsumer, 1, depth, "")}}
	}
	harmless := pausedTopic("t", 1)
	harmless.Obstacles[0].Depth = 0
	harmless.Channels = []api.ChannelQueues{unread("empty", 0), unread("tail#ephemeral", 9)}
	fleet := queuesOf()
	for i := range 1000 {
		fleet.Topics = append(fleet.Topics,
			api.TopicQueues{Topic: fmt.Sprint("t", i), Channels: []api.ChannelQueues{unread("c", int64(i+1))}})
		fleet.Unanswered = append(fleet.Unanswered, api.UnansweredNsqd{Node: fmt.Sprintf("n%d:4151", i)})
	}
	for name, c := range map[string]struct {
		queues         http.HandlerFunc
		want, unwanted []string
	}{
		"backlogs": {okJSON(queuesOf(pausedTopic("clicks", 1), ordersQueues())), []string{
			"NOTE         messages are waiting in 2 paused queues: orders/billing (731), topic clicks (162)\n",
			" queues orders`\n  Kind       queue_paused\n",
			"NOTE         messages are waiting in 1 queue without a consumer: orders/audit (30)\n",
			"0 warnings, 2 notes", "; the queues.",
		}, []string{"Not checked: the queues"}},
		"a topic without a channel": {okJSON(queuesOf(api.TopicQueues{
			Topic:     "t",
			Obstacles: []api.Obstacle{obstacle(api.NoChannel, 1, 7, "")},
		})), []string{"1 queue without a consumer: topic t (7)\n"}, nil},
		"empty or ephemeral": {okJSON(queuesOf(harmless)), []string{"; the queues."}, []string{"NOTE"}},
		"a large fleet": {okJSON(fleet), []string{
			"1000 queues without a consumer: t999/c (1000), ", "t995/c (996), and 995 more\n",
			"Not checked: the queues on n0:4151, ", "n4:4151, and 995 more;",
		}, nil},
		"an earlier release": {nil, []string{"Not checked: the queues, because"}, []string{"; the queues."}},
		"no response":        {hang, []string{"Not checked: the queues (timed out after 3s)"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				a := serve(t, routes{
					"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","summary":{"title":"fine"}}`),
					"GET /cluster/nsqds":  after(2*time.Second, ok(`{"nsqds":[]}`)),
					"GET /queues":         c.queues,
				})
				began := time.Now()
				r := lookupctl(t, a, "doctor", "--strict")
				if took := time.Since(began); r.code != 0 || took >= 4*time.Second {
					t.Errorf("%s: exit code %d after %s, %s", name, r.code, took, &r.stderr)
				}
				wantParts(t, name, r.stdout.String(), c.want, c.unwanted)
				if size := len(lookupctl(t, a, "doctor", "-o", "json").stdout.String()); size > 2000 {
					t.Errorf("%s: the report has %d bytes", name, size)
				}
			})
		})
	}
}
