package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// statusOfR4 returns a status of r4 with what matters to join and leave.
func statusOfR4(id, cluster, role, more string) http.HandlerFunc {
	return ok(fmt.Sprintf(`{"name":"r4","id":%q,"cluster_id":%q,"role":%q,"leader":"r1"%s}`, id, cluster, role, more))
}

const votersJSON = `,"members":[{"name":"r1","id":"1","role":"leader","applied_index":120},{"name":"r4","id":"4","role":"voter"}]`

func TestJoin(t *testing.T) {
	blank := statusOfR4("4", "", "none", `,"waiting_for":"to be told to join"`)
	status := func(all ...http.HandlerFunc) routes {
		return routes{
			"GET /cluster/status":                 inOrder(all...),
			"POST /cluster/join?address=h%3A4163": ok(`{"message":"JOINING"}`),
		}
	}
	const nonVoter, votes = "added as non-voter\n", "r4 is a voter in cluster c1, which has 2 voters\n"
	for _, c := range []struct {
		name           string
		routes         routes
		stdout, stderr string
	}{
		{"in steps", status(blank,
			blank,
			reply(503, `{"message":"NO_LEADER"}`),
			hangUp,
			statusOfR4("4", "c1", "reader", `,"applied_index":50,"commit_index":60`+votersJSON),
			statusOfR4("4", "c1", "reader", `,"applied_index":70,"commit_index":70`+votersJSON),
			statusOfR4("4", "c1", "reader", `,"applied_index":120,"commit_index":120,"ready":true`+votersJSON),
			statusOfR4("4", "c1", "voter", votersJSON)),
			votes, "contacted h:4163\nwaiting: to be told to join\n" + nonVoter +
				"catching up: 50 of 120\ncaught up: 120 of 120\n"},
		{"at once", status(blank, statusOfR4("4", "c1", "voter", votersJSON)), votes, "contacted h:4163\n"},
		{"leads already", status(blank, statusOfR4("4", "c1", "leader", votersJSON)),
			strings.Replace(votes, "a voter", "the leader", 1), "contacted h:4163\n"},
		// A replica that led its own cluster has joined when it is in another one.
		{"restarts", status(statusOfR4("0", "c0", "leader", ""), statusOfR4("0", "c0", "leader", ""),
			statusOfR4("0", "c0", "leader", ""),
			statusOfR4("4", "", "none", ""), statusOfR4("4", "c1", "voter", votersJSON)),
			votes, "contacted h:4163\nwaiting: the cluster has not added it yet\n"},
		{"restarts under its id",
			status(statusOfR4("4", "c0", "leader", ""), statusOfR4("4", "c0", "leader", ""),
				statusOfR4("4", "c1", "voter", votersJSON)),
			votes, "contacted h:4163\nwaiting: the cluster has not added it yet\n"},
		{"reader", status(blank, statusOfR4("4", "c1", "reader", `,"reader":true,"applied_index":1`),
			statusOfR4("4", "c1", "reader", `,"reader":true,"ready":true`)),
			"r4 is a reader in cluster c1, which has 0 voters\n", "contacted h:4163\n" + nonVoter + "catching up: 1 of 0\n"},
		{"already", routes{
			"GET /cluster/status": statusOfR4("4", "c1", "voter", votersJSON),
			"POST /cluster/join":  ok(`{"message":"MEMBER"}`),
		},
			votes, "r4 is already a member\n"},
		{"already, without a vote",
			routes{"GET /cluster/status": inOrder(statusOfR4("4", "c1", "reader", ""),
				statusOfR4("4", "c1", "voter", votersJSON)),
				"POST /cluster/join": ok(`{"message":"MEMBER"}`)}, votes, "r4 is already a member\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			lookupctl(t, serve(t, c.routes), "join", "h:4163").want(t, 0, c.stdout, c.stderr)
		})
	}
	a := serve(t, status(blank, statusOfR4("4", "c1", "voter", "")))
	r := lookupctl(t, a, "-o", "json", "join", "h:4163")
	r.want(t, 0, `{"name":"r4","id":"4","role":"voter","cluster_id":"c1","leader":"r1","already":false}`+"\n",
		"contacted h:4163\n")
}

func TestJoinThatFails(t *testing.T) {
	t.Parallel()
	blank := statusOfR4("4", "", "none", `,"waiting_for":"a leader to take it in"`)
	refusedByCluster := statusOfR4("4", "", "none",
		`,"reason":"is refused by the cluster that it is to join","waiting_for":"r1 refuses this replica: its name is taken"`)
	reader := statusOfR4("4", "c1", "reader", `,"applied_index":50,"commit_index":120`)
	behind := statusOfR4("4", "c1", "reader", `,"applied_index":120,"commit_index":120,"ready":true`)
	const late = "; the replica keeps trying; see 'lookupctl --addr http://a status'\n"
	for _, c := range []struct {
		name   string
		status []http.HandlerFunc
		join   http.HandlerFunc
		stderr string
	}{
		{"refused", []http.HandlerFunc{blank},
			reply(409, `{"message":"JOIN_REFUSED","reason":"replica r4 has data: move it away"}`),
			"lookupctl: http://a returned JOIN_REFUSED: replica r4 has data: move it away\n"},
		{"nobody there", []http.HandlerFunc{blank},
			reply(502, `{"message":"NO_ANSWER","reason":"no replica answers at h:4163"}`),
			"lookupctl: http://a returned NO_ANSWER: no replica answers at h:4163\n"},
		{"never taken in", []http.HandlerFunc{blank}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nwaiting: a leader to take it in\nlookupctl: r4 has not joined after 500ms: a leader to take it in" + late},
		{"refused by the cluster", []http.HandlerFunc{blank, refusedByCluster}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nwaiting: r1 refuses this replica: its name is taken\nlookupctl: r4 cannot join: r1 refuses this replica: its name is taken\n"},
		{"never caught up", []http.HandlerFunc{blank, reader}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nadded as non-voter\ncatching up: 50 of 120\nlookupctl: r4 has not joined after 500ms: it is catching up: 50 of 120" + late},
		{"never votes", []http.HandlerFunc{blank, behind}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nadded as non-voter\ncaught up: 120 of 120\nlookupctl: r4 has not joined after 500ms: it has caught up, but has not been promoted to voter yet" + late},
		{"its own cluster for ever", []http.HandlerFunc{statusOfR4("4", "c0", "leader", "")},
			ok(`{"message":"JOINING"}`),
			"contacted h:4163\nwaiting: the cluster has not added it yet\nlookupctl: r4 has not joined after 500ms: the cluster has not added it yet" + late},
		{"silent", []http.HandlerFunc{blank, hangUp}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nlookupctl: r4 has not joined after 500ms: no response: http://a: connection closed before the response was complete; check that raftlookupd is running there, or choose another address with --addr" + late},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			a := serve(t, routes{"GET /cluster/status": inOrder(c.status...), "POST /cluster/join": c.join})
			lookupctl(t, a, "--timeout", "500ms", "join", "h:4163").want(t, 1, "", c.stderr)
		})
	}
}

// The default is two minutes.
func TestPatienceOfLongVerbs(t *testing.T) {
	for want, args := range map[time.Duration][]string{2 * time.Minute: nil, time.Second: {"--timeout", "1s"}} {
		p := newProgram(nil, nil, nil, nil)
		root := p.root()
		if err := errors.Join(root.ParseFlags(args), p.checkFlags(root)); err != nil || p.flags.longTimeout != want {
			t.Errorf("%q: %s, %v", args, p.flags.longTimeout, err)
		}
	}
}

func TestInterruptedJoin(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	a := serve(t, routes{"POST /cluster/join": ok(`{"message":"JOINING"}`)})
	polls := 0
	a.set("GET /cluster/status", func(w http.ResponseWriter, r *http.Request) {
		if polls++; polls == 3 {
			cancel()
		}
		statusOfR4("4", "", "none", "")(w, r)
	})
	(&run{ctx: ctx}).do(t, "--addr", a.URL, "join", "h").want(t, 1, "",
		"contacted h\nwaiting: the cluster has not added it yet\nlookupctl: interrupted; the change may still be applied; check with 'lookupctl status' before retrying\n")
}

func TestLeave(t *testing.T) {
	const others = `{"name":"r2","id":"2","role":"leader","alive":true,"health":"healthy","addresses":{"http":"OTHER"}},` +
		`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","addresses":{"http":"OTHER"}}`
	const r1 = `,{"name":"r1","id":"1","role":"%s","alive":true,"addresses":{"http":"OTHER"}}`
	mine := func(other string) string {
		return `{"name":"r1","id":"1","role":"voter","cluster_id":"c1","members":[` +
			strings.ReplaceAll(others+fmt.Sprintf(r1, "voter"), "OTHER", other) + `]}`
	}
	with := func(tail string) http.HandlerFunc {
		return ok(`{"id":"2","members":[` + strings.ReplaceAll(others+tail, "OTHER", "h2:4161") + `]}`)
	}
	const waits = "r1 is leaving\n"
	const table = "REMAINS  ROLE    HEALTH   HTTP\nr2       leader  healthy  "
	for _, c := range []struct {
		name, stdout string
		args         string
		after        http.HandlerFunc // of r1
		others       http.HandlerFunc
	}{
		{"out", "r1 has left cluster c1\n" + table + "h2:4161\nr3       voter   gone     h2:4161\n", "leave",
			statusOfR4("9", "", "none", ""), with("")},
		{"out, but known", "r1 has left cluster c1\n" + table + "h2:4161\nr3       voter   gone     h2:4161\n", "leave",
			statusOfR4("1", "", "none", ""), with(fmt.Sprintf(r1, "none"))},
		{"the others are late", "r1 has left cluster c1\n" + table + "h2:4161\nr3       voter   gone     h2:4161\n",
			"leave",
			statusOfR4("9", "", "none", ""),
			inOrder(with(fmt.Sprintf(r1, "voter")+`,{"name":"r0","id":"0","role":"voter"}`), with(""))},
		{"the others are silent",
			"r1 has left cluster c1\nThe remaining replicas are unreachable from this machine. Their last known state was:\n" + table + "b\nr3       voter   gone     b\n", "leave",
			statusOfR4("9", "", "none", ""), hangUp},
		{"in JSON", `{"name":"r1","id":"1","remain":[` +
			`{"name":"r2","id":"2","role":"leader","alive":true,"health":"healthy","applied_index":0,"lag":0,"last_contact_ms":0,"divergences":0,"version":"","log_level":0,"gone_ms":0,"leaving":false,"addresses":{"tcp":"","http":"h2:4161","cluster":"","gossip":""}` + noTLS + `},` +
			`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","applied_index":0,"lag":0,"last_contact_ms":0,"divergences":0,"version":"","log_level":0,"gone_ms":0,"leaving":false,"addresses":{"tcp":"","http":"h2:4161","cluster":"","gossip":""}` + noTLS + `}],"seen_out":true}` + "\n",
			"-o json leave --force", statusOfR4("9", "", "none", ""), with("")},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := serve(t, routes{"GET /cluster/status": c.others})
			a := serve(t,
				routes{"GET /cluster/status": inOrder(ok(mine(b.host())), ok(mine(b.host())), hangUp, c.after),
					"POST /cluster/leave": ok(`{"message":"LEFT"}`)})
			r := &run{names: []string{b.host(), "b"}}
			r.do(t, append([]string{"--addr", a.URL}, strings.Fields(c.args)...)...)
			r.want(t, 0, c.stdout, waits)
			want := "/cluster/leave"
			if strings.Contains(c.args, "--force") {
				want += "?force=true"
			}
			if got := a.asked("POST"); len(got) != 1 || got[0] != want {
				t.Errorf("posted %q, want %s", got, want)
			}
		})
	}
}

func TestLeaveThatFails(t *testing.T) {
	t.Parallel()
	a := serve(t, routes{
		"GET /cluster/status": ok(statusJSON),
		"POST /cluster/leave": reply(409, `{"message":"LEAVE_REFUSED","reason":"r1 is the only voter: stop it"}`),
	})
	lookupctl(t, a, "leave").want(t, 1, "",
		"lookupctl: http://a returned LEAVE_REFUSED: r1 is the only voter: stop it\n")
	a.set("POST /cluster/leave", ok(`{"message":"LEFT"}`))
	lookupctl(t, a, "--timeout", "500ms", "leave").want(t, 1, "", "r1 is leaving\n"+
		"lookupctl: r1 has not left after 500ms: its role is still leader; the replica keeps trying; see 'lookupctl --addr http://a status'\n")
}

func TestRemoveAndTransfer(t *testing.T) {
	for _, c := range []struct {
		args           string
		answer         http.HandlerFunc
		code           int
		call           string
		stdout, stderr string
	}{
		{"remove r3", ok(`{"message":"REMOVED","id":"3"}`), 0, "/cluster/remove?name=r3", "removed r3 (id 3)\n", ""},
		{"-o json remove r3", ok(`{"message":"REMOVED","id":"3"}`), 0, "/cluster/remove?name=r3",
			`{"name":"r3","id":"3"}` + "\n", ""},
		{"remove --id 3", ok(`{"message":"REMOVED","id":"3"}`), 0, "/cluster/remove?id=3", "removed (id 3)\n", ""},
		{"remove r3 --id 3 --force", ok(`{"message":"REMOVED","id":"3"}`), 0,
			"/cluster/remove?force=true&id=3&name=r3", "removed r3 (id 3)\n", ""},
		{"remove r2", reply(409, `{"message":"REMOVE_REFUSED","reason":"r2 is alive: ask it to leave"}`),
			1, "/cluster/remove?name=r2", "",
			"lookupctl: http://a returned REMOVE_REFUSED: r2 is alive: ask it to leave\n"},
		{"remove r9", reply(404, `{"message":"NO_SUCH_REPLICA","reason":"there is no r9: see lookupctl members"}`),
			1, "/cluster/remove?name=r9", "",
			"lookupctl: http://a returned NO_SUCH_REPLICA: there is no r9: see lookupctl members\n"},
		{"transfer", ok(`{"message":"TRANSFERRED","leader":"r2"}`), 0, "/cluster/transfer", "r2 is now the leader\n", ""},
		{"transfer r2 -o json", ok(`{"message":"TRANSFERRED","leader":"r2"}`), 0,
			"/cluster/transfer?name=r2", `{"leader":"r2"}` + "\n", ""},
		{"transfer r3", reply(409, `{"message":"TRANSFER_REFUSED","reason":"r3 is gone"}`), 1,
			"/cluster/transfer?name=r3", "",
			"lookupctl: http://a returned TRANSFER_REFUSED: r3 is gone\n"},
	} {
		a := serve(t, routes{"POST /cluster/remove": c.answer, "POST /cluster/transfer": c.answer})
		lookupctl(t, a, strings.Fields(c.args)...).want(t, c.code, c.stdout, c.stderr)
		if got := a.asked("POST"); len(got) != 1 || got[0] != c.call {
			t.Errorf("%s: posted %q, want %s", c.args, got, c.call)
		}
	}
}

// threeReplicas returns a cluster whose replicas answer requests for the fingerprint with these handlers.
func threeReplicas(t *testing.T, r1, r2, r3 http.HandlerFunc, r3alive bool) (a, b, c *fake) {
	t.Helper()
	b, c = serve(t, routes{"GET /cluster/fingerprint": r2}), serve(t, routes{"GET /cluster/fingerprint": r3})
	status := func(index int) http.HandlerFunc {
		return ok(fmt.Sprintf(`{"name":"r1","id":"1","registry":{"index":%d},"members":[`+
			`{"name":"r1","id":"1","role":"voter","alive":true,"addresses":{"http":"192.0.2.1:1"}},`+
			`{"name":"r2","id":"2","role":"leader","alive":true,"addresses":{"http":%q}},`+
			`{"name":"r3","id":"3","role":"reader","alive":%v,"addresses":{"http":%q}},`+
			`{"name":"r4","id":"4","role":"none","alive":true,"addresses":{"http":"192.0.2.1:1"}}]}`,
			index, b.host(), r3alive, c.host()))
	}
	a = serve(t, routes{"GET /cluster/fingerprint": r1, "GET /cluster/status": inOrder(status(7), status(9))})
	return a, b, c
}

// printed answers with the fingerprint at any index.
func printed(fp string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `{"index":`+r.URL.Query().Get("index")+`,"fingerprint":"`+fp+`"}`)
	}
}

func TestVerify(t *testing.T) {
	const head = "NAME  INDEX  FINGERPRINT  VERDICT\n"
	const startAnew = "; stop the replica that differs, save its log for a bug report, and restart it with an empty data path\n"
	const bringBack = "; restart the replica or remove it (see 'lookupctl remove --help'), then verify again\n"
	tooOld := reply(410, `{"message":"INDEX_TOO_OLD"}`)
	for _, c := range []struct {
		name           string
		r1, r2, r3     http.HandlerFunc
		dead           bool
		code           int
		stdout, stderr string
	}{
		{"same", printed("f"), printed("f"), printed("f"), false, 0,
			head + "r1    7      f            same\nr2    7      f            same\nr3    7      f            same\n",
			""},
		{"one differs from the leader", printed("x"), printed("f"), printed("f"), false, 1,
			head + "r1    7      x            differs\nr2    7      f            same\nr3    7      f            same\n",
			"lookupctl: not all agree at index 7: r1 (differs)" + startAnew},
		{"one is gone", printed("f"), printed("f"), printed("f"), true, 1,
			head + "r1    7      f            same\nr2    7      f            same\nr3    -      -            gone\n",
			"lookupctl: not all agree at index 7: r3 (gone)" + bringBack},
		{"one differs and one is gone", printed("f"), printed("x"), printed("f"), true, 1,
			head + "r1    7      f            differs\nr2    7      x            same\nr3    -      -            gone\n",
			"lookupctl: not all agree at index 7: r1 (differs), r3 (gone)" + startAnew},
		{"the leader hangs up", printed("f"), hangUp, printed("f"), false, 1,
			head + "r1    7      f            same\nr2    -      -            no answer: connection closed before the response was complete\nr3    7      f            same\n",
			"lookupctl: not all agree at index 7: r2 (no answer: connection closed before the response was complete)" + bringBack},
		{"one is behind", printed("f"), printed("f"), reply(503, `{"message":"INDEX_NOT_REACHED"}`), false, 1,
			head + "r1    7      f            same\nr2    7      f            same\nr3    -      -            no answer: INDEX_NOT_REACHED\n",
			"lookupctl: not all agree at index 7: r3 (no answer: INDEX_NOT_REACHED)" + bringBack},
		{"one answers another index", printed("f"), printed("f"), ok(`{"index":6,"fingerprint":"f"}`), false, 1,
			head + "r1    7      f            same\nr2    7      f            same\nr3    -      -            answers for index 6\n",
			"lookupctl: not all agree at index 7: r3 (answers for index 6)" + bringBack},
		{"too old once", printed("f"), inOrder(tooOld, printed("f")), printed("f"), false, 0,
			head + "r1    9      f            same\nr2    9      f            same\nr3    9      f            same\n",
			""},
		{"too old", printed("f"), tooOld, printed("f"), false, 1,
			head + "r1    9      f            same\nr2    -      -            no answer: INDEX_TOO_OLD\nr3    9      f            same\n",
			"lookupctl: not all agree at index 9: r2 (no answer: INDEX_TOO_OLD)" + bringBack},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, _, _ := threeReplicas(t, c.r1, c.r2, c.r3, !c.dead)
			lookupctl(t, a, "verify").want(t, c.code, c.stdout, c.stderr)
		})
	}
	a, b, c := threeReplicas(t, printed("f"), printed("f"), printed("f"), true)
	r := &run{names: []string{b.host(), "b", c.host(), "c"}}
	r.do(t, "--addr", a.URL, "-o", "json", "verify").want(t, 0, `{"index":7,"agree":true,"replicas":[`+
		`{"name":"r1","id":"1","http":"192.0.2.1:1","index":7,"fingerprint":"f","verdict":"same"},`+
		`{"name":"r2","id":"2","http":"b","index":7,"fingerprint":"f","verdict":"same"},`+
		`{"name":"r3","id":"3","http":"c","index":7,"fingerprint":"f","verdict":"same"}]}`+"\n", "")
}

// A replica that the others hear, and this machine does not, is healthy. The output does not advise to remove it.
func TestVerifyFromElsewhere(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/fingerprint": printed("f"),
		"GET /cluster/status": ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[` +
			`{"name":"r1","id":"1","role":"leader","alive":true},` +
			`{"name":"r2","id":"2","role":"voter","alive":true,"addresses":{"http":"127.0.0.1:1"}}]}`),
	})
	lookupctl(t, a, "verify").want(t, 1, "NAME  INDEX  FINGERPRINT  VERDICT\nr1    7      f            same\n"+
		"r2    -      -            cannot be reached from here: dial tcp 127.0.0.1:1: connect: connection refused\n",
		"lookupctl: not all agree at index 7: r2 (cannot be reached from here: dial tcp 127.0.0.1:1: connect: connection refused); "+
			"the replicas reach each other, so run verify where their HTTP addresses can be reached, as on one of their machines\n")
}

// verify calls a replica what members calls it.
func TestVerifyWhileOneIsPaused(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/fingerprint": printed("f"),
		"GET /cluster/status": ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[` +
			`{"name":"r1","id":"1","role":"leader","alive":true},{"name":"r2","id":"2","role":"voter","alive":false,"health":"does not answer"}]}`),
	})
	lookupctl(t, a, "verify").want(t, 1,
		"NAME  INDEX  FINGERPRINT  VERDICT\nr1    7      f            same\nr2    -      -            does not answer\n",
		"lookupctl: not all agree at index 7: r2 (does not answer); restart the replica or remove it (see 'lookupctl remove --help'), then verify again\n")
}

func TestVerifyOfNothing(t *testing.T) {
	a := serve(t, routes{"GET /cluster/status": ok(`{"name":"r1","id":"1"}`)})
	lookupctl(t, a, "verify").want(t, 1, "",
		"lookupctl: r1 has not applied any entries since it started, so there is nothing to compare; "+
			"wait until it is ready, or choose another replica with --addr\n")
	a.set("GET /cluster/status", ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[]}`))
	lookupctl(t, a, "verify").want(t, 1, "NAME  INDEX  FINGERPRINT  VERDICT\n",
		"lookupctl: there are no members to compare; check that the replica is in a cluster with 'lookupctl status'\n")
}

// A removed replica stays in the lists of nsqds, and a new one is not in them.
func TestRemoveNamesEnroll(t *testing.T) {
	a := serve(t, routes{
		"POST /cluster/remove?name=r3": ok(`{"message":"REMOVED","id":"3"}`),
		"GET /cluster/nsqds":           ok(`{"nsqds":[{"broadcast_address":"n1"}]}`),
	})
	lookupctl(t, a, "remove", "r3").want(t, 0, "removed r3 (id 3)\n",
		"nsqds may still list the removed replica as a lookupd; to update them, run: lookupctl --addr http://a enroll --all\n")
}
