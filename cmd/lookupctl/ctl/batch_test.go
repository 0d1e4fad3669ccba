package ctl

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

const applied = `{"message":"APPLIED","changes":2}`

func TestApplyRetriesAStalledBatch(t *testing.T) {
	for name, stall := range map[string]http.HandlerFunc{
		"slow body":     reply(400, `{"message":"INVALID_REQUEST"}`),
		"slow header":   reply(408, "REQUEST_TIMEOUT"),
		"not committed": reply(503, `{"message":"NOT_COMMITTED"}`),
	} {
		a := declaring(t)
		var calls atomic.Int64
		a.set("POST /topics/apply", func(w http.ResponseWriter, r *http.Request) {
			if calls.Add(1) == 1 {
				stall(w, r)
				return
			}
			ok(applied)(w, r)
		})
		r := lookupctl(t, a, "apply", "-f", writeFile(t, declaredTopics))
		if posts := a.asked("POST"); r.code != 0 || !slices.Equal(posts, []string{client.ApplyPath, client.ApplyPath}) {
			t.Errorf("%s: exit code %d, posted %q", name, r.code, posts)
		}
	}
}

func TestApplyDoesNotFallBackAfterARejection(t *testing.T) {
	for _, code := range []int{400, 401, 413, 429, 500} {
		a := declaring(t)
		a.set("POST /topics/apply", reply(code, `{"message":"OTHER","reason":"the cause"}`))
		r := lookupctl(t, a, "apply", "-f", writeFile(t, declaredTopics))
		posts := a.asked("POST")
		if r.code != 1 || len(posts) != 1 || !strings.Contains(r.stderr.String(), "the cause") {
			t.Errorf("%d: exit code %d, posted %q, %s", code, r.code, posts, r.stderr.String())
		}
	}
}

// A command advises a repeat only if the next run may get another response.
func TestAdviceToResume(t *testing.T) {
	file := writeFile(t, declaredTopics)
	for _, c := range []struct {
		status  int
		code    string
		resumes bool
	}{
		{http.StatusBadRequest, "INVALID_ARG_REASON", false},
		{http.StatusUnauthorized, "UNAUTHORIZED", false},
		{http.StatusForbidden, "FORBIDDEN", false},
		{http.StatusRequestEntityTooLarge, "", false},
		{http.StatusTooManyRequests, "LIMIT_REACHED", false},
		{http.StatusTooManyRequests, "", true}, // a proxy's rate limit
		{http.StatusRequestTimeout, "REQUEST_TIMEOUT", true},
		{http.StatusBadGateway, "", true},
		{http.StatusServiceUnavailable, "NOT_COMMITTED", true},
	} {
		inBubble(t, func(t *testing.T) {
			check := func(a *fake, path string, args ...string) {
				a.set("POST "+path, reply(c.status, fmt.Sprintf(`{"message":%q}`, c.code)))
				r := lookupctl(t, a, append(args, "--timeout", "1ms")...)
				if out := r.stderr.String(); r.code != 1 || strings.Contains(out, "again") != c.resumes {
					t.Errorf("%s, %d %s: exit code %d, %s", args[0], c.status, c.code, r.code, out)
				}
			}
			check(declaring(t), client.ApplyPath, "apply", "-f", file)
			check(cluster(t), client.ApplyPath, "import", "--from", newLookupd(t).URL)
			offline := serve(t, routes{"GET /cluster/status": offlineStatus(`,"offline":[{"producer":"n1:4150"}]`)})
			check(offline, client.DrainPath, "drain", "--offline")
		})
	}
}

func TestApplySaysThatALimitLeavesItHalfDone(t *testing.T) {
	a := declaring(t)
	a.set("POST "+client.ApplyPath, reply(http.StatusTooManyRequests, `{"message":"LIMIT_REACHED"}`))
	r := lookupctl(t, a, "apply", "-f", writeFile(t, declaredTopics))
	if out := r.stderr.String(); r.code != 1 || !strings.Contains(out, "other changes may have been made") {
		t.Errorf("exit code %d, %s", r.code, out)
	}
}

func TestApplySendsBatches(t *testing.T) {
	const topics = 20_000
	var file strings.Builder
	file.WriteString("[topics]\n")
	for i := range topics {
		fmt.Fprintf(&file, "t%d = []\n", i)
	}
	a := declaring(t)
	var changes atomic.Int64
	a.set("POST /topics/apply", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if len(body) > 1<<20 {
			t.Errorf("a batch has %d bytes", len(body))
		}
		changes.Add(int64(bytes.Count(body, []byte("\n"))))
		ok(applied)(w, r)
	})
	if r := lookupctl(t, a, "apply", "-f", writeFile(t, file.String())); r.code != 0 || changes.Load() != topics {
		t.Errorf("exit code %d, %d changes, %s", r.code, changes.Load(), r.stderr.String())
	}
}

func TestImportAnnouncesItsFallback(t *testing.T) {
	a := cluster(t)
	a.set("POST /topics/apply", reply(400, `{"message":"INVALID_ARG_TOPIC"}`))
	r := lookupctl(t, a, "import", "--from", newLookupd(t).URL)
	if r.code != 0 || !strings.Contains(r.stderr.String(), "one by one") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}
