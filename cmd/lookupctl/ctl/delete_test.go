package ctl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

// deletionSite is a replica and an nsqd that both have the topic t, with the channels a, b and ab.
type deletionSite struct {
	replica, nsqd *fake
	cancel        context.CancelFunc

	mu sync.Mutex
	// registry and queues map each channel to its fields in /stats, and "" to those of the topic.
	registry, queues map[string]string
	deletions        []string
}

func newDeletionSite(t *testing.T) *deletionSite {
	s := &deletionSite{queues: map[string]string{
		"":   `"depth":1`,
		"a":  `"depth":10,"in_flight_count":20,"deferred_count":30`,
		"b":  `"depth":100`,
		"ab": `"depth":1000`,
	}}
	s.registry = maps.Clone(s.queues)
	s.nsqd = serve(t, routes{
		"GET /info":                            ok(`{"hostname":"n1","tcp_port":4150}`),
		"GET /config/nsqlookupd_tcp_addresses": ok(`["r1:4160"]`),
		"GET /stats": s.list(s.queues, `{"health":"OK","topics":[]}`, func(channels []string) string {
			for i, c := range channels {
				channels[i] = fmt.Sprintf(`{"channel_name":%q,%s}`, c, s.queues[c])
			}
			return fmt.Sprintf(`{"topics":[{"topic_name":"t",%s,"channels":[%s]}]}`,
				s.queues[""], strings.Join(channels, ","))
		}),
		"POST /topic/delete":   s.remove("nsqd", s.queues),
		"POST /channel/delete": s.remove("nsqd", s.queues),
	})
	host, port, _ := strings.Cut(s.nsqd.host(), ":")
	node := `{"producers":[{"hostname":"n1","broadcast_address":"` + host + `","tcp_port":4150,"http_port":` + port
	s.replica = serve(t, routes{
		"GET /nodes":  s.list(s.registry, node+`}]}`, func([]string) string { return node + `,"topics":["t"]}]}` }),
		"GET /topics": s.list(s.registry, `{"topics":[]}`, func([]string) string { return `{"topics":["t"]}` }),
		"GET /channels": s.list(s.registry, `{"channels":[]}`, func(channels []string) string {
			return `{"channels":["` + strings.Join(channels, `","`) + `"]}`
		}),
		"GET /cluster/nsqds":   ok(`{"nsqds":[]}`),
		"GET /cluster/status":  ok(`{"id":"1","name":"r1","summary":{"title":"-"},"addresses":{"tcp":"r1:4160"}}`),
		missingRoute:           ok(`{"nsqds":[]}`),
		"POST /topic/delete":   s.remove("registry", s.registry),
		"POST /channel/delete": s.remove("registry", s.registry),
	})
	return s
}

// list responds with empty once the topic has gone, and otherwise with the body for its channels.
func (s *deletionSite) list(names map[string]string, empty string, body func([]string) string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(names) == 0 {
			ok(empty)(w, r)
			return
		}
		ok(body(slices.Sorted(maps.Keys(names))[1:]))(w, r)
	}
}

func (s *deletionSite) remove(where string, names map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		channel := r.URL.Query().Get("channel")
		if _, exists := names[channel]; exists {
			s.deletions = append(s.deletions, where+":"+cmp.Or(channel, "t"))
		} else if channel != "" {
			reply(http.StatusNotFound, `{"message":"CHANNEL_NOT_FOUND"}`)(w, r)
		}
		maps.DeleteFunc(names, func(name, _ string) bool { return channel == "" || name == channel })
	}
}

// after makes a server call f once it has handled a deletion of a channel.
func (s *deletionSite) after(server *fake, f func()) {
	remove := server.routes["POST /channel/delete"]
	server.set("POST /channel/delete", func(w http.ResponseWriter, r *http.Request) {
		remove(w, r)
		s.mu.Lock()
		defer s.mu.Unlock()
		f()
	})
}

func TestDelete(t *testing.T) {
	type site = *deletionSite
	const (
		retire   = "channel delete t a --from-nsqds"
		both     = "registry:a nsqd:a"
		consumer = `"depth":5,"client_count":2`
	)
	denied, broken := reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`), reply(500, `{"message":"BROKEN"}`)
	onReplica := func(route string, h http.HandlerFunc) func(site) { return func(s site) { s.replica.set(route, h) } }
	onNsqd := func(route string, h http.HandlerFunc) func(site) { return func(s site) { s.nsqd.set(route, h) } }
	limited := func(s site) { s.replica.set("GET /nodes", filtered(s.replica.routes["GET /nodes"])) }
	hidden := func(s site) {
		s.replica.set("GET /nodes", filtered(ok(`{"producers":[]}`)))
		s.replica.set("GET /channels", denied)
	}
	stranger := onNsqd("GET /info", ok(`{"hostname":"stranger"}`))
	foreign := func(s site) {
		stranger(s)
		s.nsqd.set("GET /config/nsqlookupd_tcp_addresses", ok(`["elsewhere:4160"]`))
	}
	trial := onNsqd("GET /config/nsqlookupd_tcp_addresses", ok(`["old1:4160","r1:4160"]`))
	offline := onReplica("GET /cluster/status", offlineStatus(`,"offline":[{"producer":"n2:4150"}]`))
	deletedC := onReplica("GET /cluster/history",
		ok(`{"records":[{"kind":"channel_deleted","topic":"t","channel":"c"}]}`))
	leftover := func(s site) {
		clear(s.registry)
		s.replica.set("GET /cluster/status", ok(`{"id":"1","name":"r1","summary":{"title":"-"},`+
			`"findings":[{"kind":"deleted_topic","topics":["t"]}]}`))
	}
	silentNeighbor := func(s site) {
		host, port, _ := strings.Cut(s.nsqd.host(), ":")
		s.replica.set("GET /nodes", ok(`{"producers":[{"broadcast_address":"`+host+`","tcp_port":4150,"http_port":`+
			port+`,"topics":["t"]},{"broadcast_address":"`+host+`","tcp_port":2,"http_port":1}]}`))
	}
	for _, c := range []struct {
		name, args string
		setUp      func(site)
		code       int
		deletions  string
		says       string
	}{
		{"a channel in use", "channel delete t a", nil,
			1, "", "exists on NSQD, so nothing was changed; pass --from-nsqds"},
		{"a topic in use", "topic delete t", nil, 1, "", "or --skip-nsqds to change only the registry"},
		{"unused", "channel delete t b a", onReplica("GET /nodes", ok(`{"producers":[]}`)),
			0, "registry:a registry:b", "deleted channel b"},
		{"a leftover", "topic delete t", leftover, 1, "", "still exists on nsqds"},
		{"a leftover, skipped", "topic delete t --skip-nsqds", leftover, 0, "", "does not exist"},
		{"another leftover", "topic delete u", leftover, 0, "", "does not exist"},
		{"a leftover channel", "channel delete t a", func(s site) {
			delete(s.registry, "a")
			s.replica.set("GET /cluster/status", ok(`{"id":"1","name":"r1","summary":{"title":"-"},`+
				`"findings":[{"kind":"deleted_channel","topics":["t"]}]}`))
		}, 1, "", "pass --from-nsqds"},
		{"cannot tell", "topic delete t", onReplica("GET /nodes", denied), 1, "", "cannot tell"},
		{"hidden", "channel delete t a", hidden, 1, "", "cannot tell"},
		{"a typo", "channel delete t a typo --skip-nsqds", nil, 1, "", "has no channel typo"},
		{"an empty name", "channel delete t  --from-nsqds", nil, 1, "", `"" is not a valid name`},
		{"both flags", retire + " --skip-nsqds", nil, 2, "", "either"},
		{"force alone", "topic delete t --force", nil, 2, "", "requires --from-nsqds"},
		{"skipped", "channel delete t a --skip-nsqds", nil,
			0, "registry:a",
			"undelete t a\n  to delete it and its messages: " +
				"lookupctl --addr http://a channel delete --from-nsqds t a\n"},
		{"skipped, unseen", "topic delete t --skip-nsqds", onReplica("GET /nodes", denied),
			0, "registry:t", "may still exist"},
		{"skipped, dry", "topic delete t --skip-nsqds --dry-run", nil, 0, "", "would delete topic t"},

		{"channels", retire + " b a", nil,
			0, "registry:a registry:b nsqd:a nsqd:b",
			"deleted channel a of topic t from the registry and 1 nsqd, with 60 messages"},
		{"a topic", "topic delete t --from-nsqds", nil, 0, "registry:t nsqd:t", "with 1161 messages"},
		{"JSON", retire + " -o json", nil, 0, both, `"nsqds":["NSQD"],"messages":60}`},
		{"dry", retire + " --dry-run", nil, 0, "", "would delete channel a of topic t from the registry and 1 nsqd"},
		{"the last channels", retire + " b ab --dry-run", nil, 0, "", "leaves topic t without a channel on NSQD"},
		{"a crash", retire, func(s site) { s.queues["a"] = `"depth":-3,"backend_depth":-3` },
			0, both, "with at least 1 message"},

		{"a consumer", retire, func(s site) { s.queues["a"] = consumer }, 1, "", "consumers are connected to NSQD"},
		{"an old nsqd's", retire, func(s site) { s.queues["a"] = `"clients":[{}]` }, 1, "", "consumers are connected"},
		{"a topic's", "topic delete t --from-nsqds", func(s site) { s.queues["b"] = consumer }, 1, "", "2 consumers"},
		{"another channel's", retire, func(s site) { s.queues["ab"] = consumer }, 0, both, ""},
		{"a consumer, forced", retire + " --force", func(s site) { s.queues["a"] = consumer },
			0, both, "with 5 messages"},
		{"it may return", retire + " --force", func(s site) { s.queues["a"] = consumer }, 0, both, "its channel again"},
		{"a late consumer", retire, func(s site) { s.after(s.replica, func() { s.queues["a"] = consumer }) },
			1, "registry:a", "has just subscribed"},
		{"a trial", retire, trial, 1, "", "other lookupds (old1:4160) also serve NSQD"},
		{"a trial, forced", retire + " --force", trial, 0, both, ""},
		{"split DNS", retire, onNsqd("GET /config/nsqlookupd_tcp_addresses", ok(`["alias:4160"]`)), 0, both, ""},
		{"unknown lookupds", retire, onNsqd("GET /config/nsqlookupd_tcp_addresses", broken), 1, "", "BROKEN"},
		{"another nsqd", retire, foreign, 1, "", "leads to another nsqd"},
		{"another nsqd, forced", retire + " --force", foreign, 1, "registry:a", "leads to another nsqd"},
		{"another nsqd, later", retire, func(s site) { s.after(s.replica, func() { foreign(s) }) },
			1, "registry:a", "leads to another nsqd"},
		{"a hung nsqd", retire, onNsqd("GET /stats", hang), 1, "", "on NSQD are unknown"},
		{"a hung nsqd, forced", retire + " --force", onNsqd("GET /stats", hang),
			1, "registry:a", "NSQD may still have it"},
		{"a bystander", retire, silentNeighbor, 0, both, ""},
		{"a topic's bystander", "topic delete t --from-nsqds", silentNeighbor,
			1, "registry:t nsqd:t", ":2 may still have it"},
		{"a failed deletion", retire, onNsqd("POST /channel/delete", broken), 1, "registry:a", "may still have it"},
		{"an offline nsqd", retire, offline, 1, both, "offline nsqds may have it (n2:4150)"},
		{"only that one is to be retired", retire, offline, 1, both, "drain n2:4150`"},
		{"offline, dry", retire + " --dry-run", offline, 0, "", "offline nsqds may have it"},
		{"one that just left", retire, onReplica(missingRoute, ok(`{"nsqds":[],"just_left":["n2:4150"]}`)),
			1, both, "(n2:4150)"},
		{"unknown offline nsqds", retire, onReplica(missingRoute, broken), 1, both, "could not be listed"},
		{"a drained nsqd", retire, func(s site) {
			offline(s)
			s.replica.set("GET /cluster/nsqds", ok(`{"nsqds":[],"drained":[{"producer":"n2:4150"}]}`))
		}, 0, both, "if one returns: n2:4150"},

		{"no permission", retire, onReplica("POST /channel/delete", denied), 1, "", "no nsqd was changed"},
		{"no permission to repeat", retire, func(s site) {
			delete(s.registry, "a")
			s.replica.set("POST /channel/delete", denied)
		}, 1, "", "no nsqd was changed"},
		{"a hidden topic", retire, hidden, 1, "", "nothing was changed"},
		{"a limited token", retire, limited, 0, both, "cannot tell whether an nsqd is offline"},
		{"a limited token repeats", "topic delete t --from-nsqds", func(s site) {
			limited(s)
			clear(s.registry)
		}, 1, "", "cannot tell which nsqds"},
		{"repeated", retire, func(s site) { delete(s.registry, "a") }, 0, "nsqd:a", "from 1 nsqd, with 60 messages"},
		{"a topic, repeated", "topic delete t --from-nsqds", func(s site) { clear(s.registry) }, 0, "nsqd:t", ""},
		{"nowhere", "channel delete t typo --from-nsqds", nil, 0, "", "warning: topic t has no channel typo"},
		{"mistyped", "channel delete t typo --from-nsqds", deletedC, 1, "", "typo of topic t was not found"},
		{"mistyped, dry", "topic delete u --from-nsqds --dry-run", deletedC, 1, "", "topic u was not found"},
		{"deleted before", retire + " c", deletedC, 0, both, "warning: topic t has no channel c"},
		{"twice at once", retire + " b", func(s site) { s.after(s.nsqd, func() { delete(s.queues, "b") }) },
			0, "registry:a registry:b nsqd:a", "and 0 nsqds"},
		{"interrupted", retire, func(s site) {
			s.nsqd.set("POST /channel/delete", func(w http.ResponseWriter, r *http.Request) { s.cancel(); hang(w, r) })
		}, 1, "registry:a", "run the command again\nlookupctl: interrupted\n"},
		{"created again", retire, func(s site) { s.after(s.nsqd, func() { s.queues["a"] = consumer }) },
			1, both, "has just been created on NSQD"},
		{"registered again", retire, func(s site) { s.after(s.nsqd, func() { s.registry["a"] = "" }) },
			1, both, "the registry has channel a of topic t again"},
		{"on an nsqd that has just created the topic", retire, func(s site) {
			host, port, _ := strings.Cut(s.nsqd.host(), ":")
			s.replica.set("GET /nodes", ok(`{"producers":[{"broadcast_address":"`+host+`","tcp_port":4150,"http_port":`+
				port+`}]}`))
			clear(s.queues)
			s.after(s.replica, func() { s.queues[""], s.queues["a"] = `"depth":0`, `"depth":1` })
		}, 1, "registry:a", "has just been created on NSQD"},
		{"not in the plan", retire + " c", func(s site) { s.after(s.replica, func() { s.queues["c"] = `"depth":1` }) },
			1, both, "channel c of topic t has just been created"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, r := newDeletionSite(t), &run{}
				r.ctx, s.cancel = context.WithCancel(t.Context())
				defer s.cancel()
				if c.setUp != nil {
					c.setUp(s)
				}
				r.do(t, strings.Split("--addr "+s.replica.URL+" "+c.args, " ")...)
				host, _, _ := strings.Cut(s.nsqd.host(), ":")
				out := strings.NewReplacer(host+":4150", "NSQD", s.replica.host(), "a").
					Replace(r.stdout.String() + r.stderr.String())
				if got := strings.Join(s.deletions, " "); r.code != c.code || got != c.deletions ||
					!strings.Contains(out, c.says) {
					t.Errorf("exit code %d after %q, want %d after %q, and %q\n%s",
						r.code, got, c.code, c.deletions, c.says, out)
				}
			})
		})
	}
}
