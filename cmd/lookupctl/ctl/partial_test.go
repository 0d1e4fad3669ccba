package ctl

import (
	"net/http"
	"strings"
	"testing"
)

// limitedReplica shows the client topic t, and hides the rest if isLimited is set.
func limitedReplica(t *testing.T, clusterID string, isLimited bool) *fake {
	all := routes{
		"GET /topics":        ok(`{"topics":["t"],"channels":{"t":[]}}`),
		"GET /channels":      ok(`{"channels":[]}`),
		"GET /lookup":        ok(`{"channels":[],"producers":[]}`),
		"GET /nodes":         ok(`{"producers":[]}`),
		"GET /cluster/nsqds": ok(`{"nsqds":[]}`),
		"GET /cluster/status": ok(`{"name":"r1","id":"1","cluster_id":"` + clusterID +
			`","role":"leader","summary":{"title":"fine"}}`),
		missingRoute: ok(`{"nsqds":[]}`),
	}
	for route, h := range all {
		if isLimited {
			all[route] = filtered(h)
		}
	}
	return serve(t, all)
}

func TestCommandsThatSeeOnlySomeTopics(t *testing.T) {
	const says = "only the topics that it may read"
	inBubble(t, func(t *testing.T) {
		other := limitedReplica(t, "c2", false).URL
		for command, code := range map[string]int{
			"export":                          1,
			"doctor":                          1,
			"import --from " + other:          1,
			"nodes --offline":                 1,
			"drain --offline":                 1,
			"tls status":                      1,
			"shadow --for 1s --from " + other: 1,
			"status":                          0,
			"members":                         0,
			"topics":                          0,
			"nodes":                           0,
		} {
			r := lookupctl(t, limitedReplica(t, "c1", true), strings.Fields(command)...)
			if r.code != code || !strings.Contains(r.stderr.String(), says) {
				t.Errorf("%s: exit code %d, %s", command, r.code, &r.stderr)
			}
			if command == "export" && r.stdout.String() != "" {
				t.Errorf("export has printed a part, which a pipe would apply:\n%s", &r.stdout)
			}
			if strings.Contains(r.stderr.String(), "--partial") {
				r := lookupctl(t, limitedReplica(t, "c1", true), strings.Fields(command+" --partial")...)
				if r.code != 0 {
					t.Errorf("%s --partial: exit code %d, %s", command, r.code, &r.stderr)
				}
			}
			r = lookupctl(t, limitedReplica(t, "c1", false), strings.Fields(command)...)
			if strings.Contains(r.stderr.String(), says) {
				t.Errorf("%s with all topics: %s", command, &r.stderr)
			}
		}
	})
}

func TestImportChecksItsSources(t *testing.T) {
	drained := limitedReplica(t, "c2", false)
	drained.set("GET /cluster/nsqds", ok(`{"nsqds":[],"drained":[{"producer":"n1:4150"}]}`))
	for _, c := range []struct {
		source      *fake
		flags, says string
		code        int
	}{
		{limitedReplica(t, "c2", true), "", "grant read for all topics", 1},
		{limitedReplica(t, "c2", true), "--partial", "", 0},
		{limitedReplica(t, "c1", false), "", "already belongs to this cluster", 1},
		{serve(t, routes{"GET /topics": requiresTLS}), "", "put https:// before", 1},
		{serve(t, routes{"GET /topics": unauthorized}), "", "sends it no token", 1},
		{drained, "", " drain n1:4150\n", 0},
	} {
		r := lookupctl(t, limitedReplica(t, "c1", false), strings.Fields("import --from "+c.source.URL+" "+c.flags)...)
		if r.code != c.code || !strings.Contains(r.stderr.String(), c.says) {
			t.Errorf("want %q: exit code %d, %s", c.says, r.code, &r.stderr)
		}
	}
}

func TestEnrollOfAllThatAreVisible(t *testing.T) {
	for flags, code := range map[string]int{"--keep": 1, "--keep --partial": 0} {
		s := newEnrollSite(t, "r1")
		s.replica.set("GET /nodes", filtered(s.replica.routes["GET /nodes"]))
		r := lookupctl(t, s.replica, strings.Fields("enroll --all "+flags)...)
		if r.code != code || len(s.nsqd.asked("PUT")) == 0 {
			t.Errorf("%s: exit code %d after %q: %s", flags, r.code, s.nsqd.calls, &r.stderr)
		}
	}
}

// A topic that the client cannot see may exist, so "does not exist" and exit code 0 would be false.
func TestHiddenTopicIsNotAbsent(t *testing.T) {
	denied := reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`)
	for command, code := range map[string]int{
		"topic delete hidden": 1, "topic tombstone hidden n1": 1, "topic delete typo": 0,
	} {
		a := limitedReplica(t, "c1", true)
		a.set("GET /channels?topic=hidden", denied)
		a.set("POST /topic/delete", denied)
		if r := lookupctl(t, a, strings.Fields(command)...); r.code != code {
			t.Errorf("%s: exit code %d, %s", command, r.code, &r.stderr)
		}
	}
}

func TestFilteredReadThatIsNotMarked(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			probe http.HandlerFunc
			code  int
		}{
			"a token is limited":        {reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`), 1},
			"a network is limited":      {unauthorized, 1},
			"a proxy rejects the route": {fromProxy(http.StatusForbidden), 0},
			"the replica has stopped":   {hangUp, 0},
		} {
			whole, limited := limitedReplica(t, "c1", false), limitedReplica(t, "c2", false)
			limited.set("GET /info?topic=%2A", c.probe)
			for _, r := range []*run{
				lookupctl(t, limited, "export"),
				lookupctl(t, limited, "import", "--from", whole.URL),
				lookupctl(t, whole, "import", "--from", limited.URL),
			} {
				if r.code != c.code || strings.Contains(r.stderr.String(), "--partial") != (c.code == 1) {
					t.Errorf("%s: exit code %d, %s", name, r.code, &r.stderr)
				}
			}
		}
	})
}
