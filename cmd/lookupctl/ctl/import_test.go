package ctl

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// oldLookupd returns a pre-1.0 nsqlookupd with topics that newLookupd lacks.
func oldLookupd(t *testing.T) *fake {
	t.Helper()
	envelope := func(data string) http.HandlerFunc {
		return ok(`{"status_code":200,"status_txt":"OK","data":` + data + `}`)
	}
	return serve(t, routes{
		"GET /topics":                envelope(`{"topics":["old","shared"]}`),
		"GET /channels?topic=old":    envelope(`{"channels":["o"]}`),
		"GET /channels?topic=shared": envelope(`{"channels":["x"]}`),
		"GET /nodes": envelope(
			`{"producers":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151,"topics":["old","shared"],` +
				`"tombstones":[true,true]}]}`),
	})
}

func newLookupd(t *testing.T) *fake {
	t.Helper()
	return serve(t, routes{
		"GET /topics":                          ok(`{"topics":["shared","temp#ephemeral","new"]}`),
		"GET /channels?topic=shared":           ok(`{"channels":["x","y","tail#ephemeral"]}`),
		"GET /channels?topic=new":              ok(`{"channels":[]}`),
		"GET /channels?topic=temp%23ephemeral": ok(`{"channels":["z"]}`),
		"GET /nodes": ok(
			`{"producers":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151,"topics":["shared"],` +
				`"tombstones":[false]},` +
				`{"broadcast_address":"n2","tcp_port":4150,"http_port":4151,"topics":["shared","new",` +
				`"temp#ephemeral"],"tombstones":[true,true,true]}]}`),
	})
}

// cluster returns a replica that has the topic "shared" with channel x. Both n1 and n2 have
// registered it, and n2 is tombstoned.
func cluster(t *testing.T) *fake {
	t.Helper()
	return serve(t, routes{
		"GET /topics": ok(`{"topics":["shared","mine"]}`),
		"GET /channels?consistency=linearizable&topic=shared": ok(`{"channels":["x"]}`),
		"GET /nodes": ok(
			`{"producers":[{"broadcast_address":"n1","tcp_port":4150,"http_port":4151,"topics":["shared"],` +
				`"tombstones":[false]},` +
				`{"broadcast_address":"n2","tcp_port":4150,"http_port":4151,"topics":["shared"],` +
				`"tombstones":[true]}]}`),
		"GET /debug":            ok(`{}`),
		"POST /topic/create":    ok(""),
		"POST /channel/create":  ok(""),
		"POST /topic/tombstone": ok(""),
	})
}

const importTable = `            FOUND  CREATED  EXISTING  SKIPPED
topics      4      2        1         1 ephemeral
channels    5      2        1         2 ephemeral
tombstones  5      1        1         1 ephemeral, 2 for nsqds not registered in this cluster
`

func TestImport(t *testing.T) {
	a, from := cluster(t), oldLookupd(t).URL+","+newLookupd(t).URL
	dry := strings.ReplaceAll(importTable, "CREATED", "TO CREATE")
	dry = strings.NewReplacer("2        1 ", "2          1 ", "1        1 ", "1          1 ").Replace(dry)
	lookupctl(t, a, "import", "--dry-run", "--from", from).want(t, 0, dry, "")
	if calls := a.asked("POST"); len(calls) != 0 {
		t.Errorf("a dry run posted %q", calls)
	}
	lookupctl(t, a, "import", "--from", from).want(t, 0, importTable, "")
	calls := a.asked("POST")
	slices.Sort(calls)
	if got, want := strings.Join(calls, " "),
		"/channel/create?channel=o&topic=old /channel/create?channel=y&topic=shared "+
			// The server does not support /topics/apply, so lookupctl falls back to single
			// requests.
			"/topic/create?topic=new /topic/create?topic=old /topic/tombstone?node=n1%3A4151&topic=shared "+
			"/topics/apply /topics/apply"; got != want {
		t.Errorf("posted %s, want %s", got, want)
	}
	for _, call := range a.asked("GET") {
		if strings.Contains(call, "topic=mine") {
			t.Error("import fetched the channels of a topic that it does not import")
		}
		path, _, _ := strings.Cut(call, "?")
		takesLevel := !slices.Contains(
			[]string{"/info", client.StatusPath, client.DebugPath, api.MissingChannelsPath}, path)
		if takesLevel && !strings.Contains(call, "consistency=linearizable") {
			t.Errorf("%s is not a linearizable read", call)
		}
	}
}

// If the replica supports bulk requests, import sends one request for all topics and one for all
// channels.
func TestImportInOneRequest(t *testing.T) {
	a := cluster(t)
	a.set("POST /topics/apply", ok(`{"message":"APPLIED","changes":2}`))
	lookupctl(t, a, "import", "--from", oldLookupd(t).URL+","+newLookupd(t).URL).want(t, 0, importTable, "")
	if calls := a.asked("POST"); !slices.Equal(calls,
		[]string{"/topics/apply", "/topics/apply", "/topic/tombstone?node=n1%3A4151&topic=shared"}) {
		t.Errorf("posted %q", calls)
	}
}

func TestImportJSON(t *testing.T) {
	a, o := cluster(t), oldLookupd(t)
	r := &run{names: []string{o.URL, "O"}}
	r.do(t, "--addr", a.URL, "-o", "json", "import", "--from", o.URL).want(t, 0, `{"from":["O"],"dry_run":false,`+
		`"topics":{"found":2,"created":1,"already":1,"skipped":{}},"channels":{"found":2,"created":1,"already":1,`+
		`"skipped":{}},`+
		`"tombstones":{"found":2,"created":1,"already":0,"skipped":{"not_registered":1}}}`+"\n", "")
}

func TestImportSkipsInvalidNames(t *testing.T) {
	a := cluster(t)
	a.set("POST /topic/create?topic=new", reply(400, `{"message":"INVALID_ARG_TOPIC"}`))
	r := lookupctl(t, a, "import", "--from", newLookupd(t).URL)
	if r.code != 0 || !strings.Contains(r.stdout.String(),
		"topics      3      0        1         1 ephemeral, 1 with invalid names\n") {
		t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
	}
}

// import retries a request that failed because there was no leader.
func TestImportRetries(t *testing.T) {
	a := cluster(t)
	lost := reply(503, `{"message":"NO_LEADER"}`)
	a.set("POST /topic/create", inOrder(lost, hangUp, lost, ok("")))
	lookupctl(t, a, "import", "--from", oldLookupd(t).URL).want(t, 0,
		`            FOUND  CREATED  EXISTING  SKIPPED
topics      2      1        1         0
channels    2      1        1         0
tombstones  2      1        0         1 for nsqds not registered in this cluster
`, "")
	if n := len(a.asked("POST")); n != 8 {
		t.Errorf("%d posts", n)
	}
}

func TestImportErrors(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, gone := cluster(t), dead(t)
		r := &run{names: []string{gone, "GONE", strings.TrimPrefix(gone, "http://"), "GONE"}}
		r.do(t, "--addr", a.URL, "import", "--from", oldLookupd(t).URL+","+gone).want(t, 1, "",
			"lookupctl: read from GONE: dial tcp GONE: connect: connection refused; nothing was changed; start it, "+
				"or remove it from --from\n")
		bad := oldLookupd(t)
		bad.set("GET /nodes", ok(`{"nodes":[]}`))
		r = &run{names: []string{bad.host(), "bad"}}
		r.do(t, "--addr", a.URL, "import", "--from", bad.URL).want(t, 1, "",
			`lookupctl: read from http://bad: http://bad returned "{\"nodes\":[]}" for /nodes; check that this is a `+
				`raftlookupd HTTP address; nothing was changed; start it, or remove it from --from`+"\n")
		if n := len(a.asked("POST")); n != 0 {
			t.Errorf("%d posts", n)
		}
		a.set("POST /channel/create", reply(503, `{"message":"NO_LEADER"}`))
		lookupctl(t, a, "--timeout", "300ms", "import", "--from", oldLookupd(t).URL).want(t, 1, "",
			"lookupctl: create channels: http://a returned NO_LEADER: the cluster has no leader; check the replicas "+
				"with 'lookupctl members'; the change may still be applied; check with 'lookupctl channels TOPIC' "+
				"before retrying; "+
				"at least 1 topic and 0 channels were created; run the command again to resume\n")
		a.set("GET /nodes", reply(503, `{"message":"NOT_READY"}`))
		lookupctl(t, a, "import", "--from", oldLookupd(t).URL).want(t, 1, "",
			"lookupctl: read this cluster's registry: http://a returned NOT_READY: the replica is not ready; see "+
				"'lookupctl status', retry, or choose another replica with --addr; nothing was changed\n")
	})
}

func TestImportProgress(t *testing.T) {
	a := cluster(t)
	a.set("POST /topic/create", hang)
	r := &run{settings: func(p *settings) { p.progressEvery = time.Millisecond }}
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.do(t, "--addr", a.URL, "import", "--from", oldLookupd(t).URL)
	}()
	eventually.True(t, patience, "progress", func() error {
		if !strings.Contains(r.stderr.String(), "creating topics: 0 of 1\n") {
			return errors.New(r.stderr.String())
		}
		return nil
	})
	a.set("POST /topic/create", ok(""))
	a.CloseClientConnections()
	<-done
	if r.code != 0 {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}
