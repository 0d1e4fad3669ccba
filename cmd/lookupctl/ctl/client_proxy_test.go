package ctl

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

// eachProxyResponse runs test with each response that a proxy without a backend may send.
func eachProxyResponse(t *testing.T, test func(*testing.T, http.HandlerFunc)) {
	for name, h := range map[string]http.HandlerFunc{
		"a bare 404":      reply(http.StatusNotFound, "404 page not found"),
		"a 404 in JSON":   reply(http.StatusNotFound, `{"message":"no route"}`),
		"a page":          ok("<html>Sign in</html>"),
		"a message":       ok(`{"message":"down for maintenance"}`),
		"another list":    ok(`{"errors":[{}]}`),
		"an empty object": ok(`{}`),
		"no data":         ok(`{"data":null}`),
	} {
		t.Run(name, func(t *testing.T) { inBubble(t, func(t *testing.T) { test(t, h) }) })
	}
}

func TestProxyResponseIsNoSuccess(t *testing.T) {
	prune := "apply --prune -f -"
	eachProxyResponse(t, func(t *testing.T, h http.HandlerFunc) {
		for _, c := range []struct{ args, route, want string }{
			{prune, "POST /topic/delete", "run the command again"},
			{prune, "POST /channel/delete", "run the command again"},
			{prune, "POST /topics/apply", "run the command again"},
			{prune, "GET /debug", "nothing was changed"},
			{"export", "GET /topics", "/topics"},
			{"topic create t", "POST /topic/create", "/topic/create"},
			{"channel create t c", "POST /channel/create", "/channel/create"},
			{"drain n1", "POST /producer/drain", "/producer/drain"},
			{"remove r3", "POST /cluster/remove", "/cluster/remove"},
		} {
			a := declaring(t)
			a.set("GET /nodes", ok(nodesJSON))
			a.set(c.route, h)
			if c.route == "POST /topics/apply" { // A 404 leads to single requests.
				a.set("POST /channel/delete", h)
			}
			r := &run{stdin: strings.NewReader("[topics]\nchanged = ['used']")}
			r.do(t, slices.Concat([]string{"--addr", a.URL}, strings.Fields(c.args))...)
			if r.code != 1 || !strings.Contains(r.stderr.String(), c.want) {
				t.Errorf("%+v: exit code %d\n%s", c, r.code, &r.stderr)
			}
		}
	})
}

func TestShadowDoesNotCompareProxyResponses(t *testing.T) {
	eachProxyResponse(t, func(t *testing.T, h http.HandlerFunc) {
		a := shadowed(t, "r:1", `"x"`)
		a.set("GET /lookup?topic=t", h)
		b := shadowed(t, "r:2", `"x"`)
		b.set("GET /lookup?topic=t", h)
		if r := compare(t, a, b.URL); r.code != 1 || r.stdout.String() != "" {
			t.Errorf("exit code %d\n%s%s", r.code, &r.stdout, &r.stderr)
		}
	})
}

// A proxy may remove a lookupd's headers, or replace the body of its errors.
func TestLookupdIsRecognizedBehindAProxy(t *testing.T) {
	withHeader := func(name string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(name, "1")
			http.NotFound(w, r)
		}
	}
	inBubble(t, func(t *testing.T) {
		for name, h := range map[string]http.HandlerFunc{
			"the code":           reply(http.StatusNotFound, `{"message":"CHANNEL_NOT_FOUND"}`),
			"NSQ's header":       withHeader("X-NSQ-Content-Type"),
			"a replica's header": withHeader("X-Raftlookup-Index"),
			"a rewritten body": func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-NSQ-Content-Type", "nsq; version=1.0")
				reply(http.StatusNotFound, `{"message":"Not Found"}`)(w, r)
			},
			"an old error":   reply(http.StatusNotFound, `{"status_txt":"CHANNEL_NOT_FOUND"}`),
			"an old success": ok(`{"status_code":200,"status_txt":"OK","data":null}`),
		} {
			a := declaring(t)
			a.set("POST /topics/apply", http.NotFound)
			a.set(missingRoute, http.NotFound)
			a.set("POST /channel/delete", h)
			r := lookupctl(t, a, "apply", "--prune", "-f", writeFile(t, "[topics]\nchanged = ['used']"))
			if r.code != 0 {
				t.Errorf("%s: exit code %d\n%s", name, r.code, &r.stderr)
			}
		}
	})
}

func TestProxyResponseIsNoEmptyNsqd(t *testing.T) {
	exitCode := func(t *testing.T, h http.HandlerFunc) int {
		return drainAndWait(t.Context(), t, serve(t, routes{"GET /stats": h})).code
	}
	eachProxyResponse(t, func(t *testing.T, h http.HandlerFunc) {
		if code := exitCode(t, h); code != 1 {
			t.Errorf("exit code %d", code)
		}
	})
	inBubble(t, func(t *testing.T) {
		for _, unused := range []string{`{"topics":[]}`, `{"health":"OK","topics":null}`} {
			if code := exitCode(t, ok(unused)); code != 0 {
				t.Errorf("%s: exit code %d", unused, code)
			}
		}
	})
}
