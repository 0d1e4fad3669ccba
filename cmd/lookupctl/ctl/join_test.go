package ctl

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// statusOfR4 serves a status for r4 with the fields that join and leave use.
func statusOfR4(id, cluster, role, more string) http.HandlerFunc {
	return diagnosed(fmt.Sprintf(`{"name":"r4","id":%q,"cluster_id":%q,"role":%q,"leader":"r1"%s}`,
		id, cluster, role, more))
}

const votersJSON = `,"members":[{"name":"r1","id":"1","role":"leader","applied_index":120},{"name":"r4","id":"4",` +
	`"role":"voter"}]`

func TestJoin(t *testing.T) {
	blank := statusOfR4("4", "", "none", `,"waiting_for":"to be told to join"`)
	status := func(all ...http.HandlerFunc) routes {
		return routes{
			"GET /cluster/status":                 inOrder(all...),
			"POST /cluster/join?address=h%3A4163": ok(`{"message":"JOINING"}`),
		}
	}
	// withOthers serves a status whose members are r4 and the others, and responds to the join with message.
	withOthers := func(message string, others ...string) routes {
		members := `,"members":[{"name":"r4","role":"voter","health":"healthy"},` + strings.Join(others, ",") + `]`
		return routes{
			"GET /cluster/status": inOrder(blank, statusOfR4("4", "c1", "voter", members)),
			"POST /cluster/join":  ok(`{"message":"` + message + `"}`),
		}
	}
	const gone = `{"name":"r1","role":"voter","health":"gone"}`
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
		// A replica that formed its own cluster has joined only once its cluster ID or replica ID
		// changes.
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
			"r4 is a reader in cluster c1, which has 0 voters\n",
			"contacted h:4163\n" + nonVoter + "catching up: 1 of 0\n"},
		{"already", routes{
			"GET /cluster/status": statusOfR4("4", "c1", "voter", votersJSON),
			"POST /cluster/join":  ok(`{"message":"MEMBER"}`),
		},
			votes, "r4 is already a member\n"},
		{"already, without a vote",
			routes{"GET /cluster/status": inOrder(statusOfR4("4", "c1", "reader", ""),
				statusOfR4("4", "c1", "voter", votersJSON)),
				"POST /cluster/join": ok(`{"message":"MEMBER"}`)}, votes, "r4 is already a member\n"},
		{"already, with members out of contact", withOthers("MEMBER", gone,
			`{"name":"r2","role":"reader","health":"does not answer"}`,
			`{"id":"33333333-3","role":"reader","health":"of another cluster"}`),
			votes, "r4 is already a member\nr4 has no contact with 33333333, r1, r2, and join has not changed that; " +
				"if such a replica is running, it may be in another cluster, " +
				"so run 'lookupctl doctor' with every replica in --addr\n"},
		{"already, beside starting members and a stranger", withOthers("MEMBER",
			`{"name":"r1","role":"voter","health":"not seen"}`,
			`{"name":"r2","role":"reader","health":"is catching up"}`,
			`{"name":"r3","role":"none","health":"of another cluster"}`),
			votes, "r4 is already a member\n"},
		{"in place of a dead member", withOthers("JOINING", gone), votes, "contacted h:4163\n"},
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

func TestJoinErrors(t *testing.T) {
	blank := statusOfR4("4", "", "none", `,"waiting_for":"a leader to take it in"`)
	rejectedByCluster := statusOfR4("4", "", "none",
		`,"reason":"is refused by the cluster that it is to join",`+
			`"waiting_for":"r1 refuses this replica: its name is taken"`)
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
			"contacted h:4163\nwaiting: a leader to take it in\n" +
				"lookupctl: r4 has not joined after 500ms: a leader to take it in" + late},
		{"refused by the cluster", []http.HandlerFunc{blank, rejectedByCluster}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nwaiting: r1 refuses this replica: its name is taken\n" +
				"lookupctl: r4 cannot join: r1 refuses this replica: its name is taken\n"},
		{"never caught up", []http.HandlerFunc{blank, reader}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nadded as non-voter\ncatching up: 50 of 120\n" +
				"lookupctl: r4 has not joined after 500ms: it is catching up: 50 of 120" + late},
		{"never votes", []http.HandlerFunc{blank, behind}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nadded as non-voter\ncaught up: 120 of 120\n" +
				"lookupctl: r4 has not joined after 500ms: it has caught up, but has not been promoted to voter yet" +
				late},
		{"its own cluster for ever", []http.HandlerFunc{statusOfR4("4", "c0", "leader", "")},
			ok(`{"message":"JOINING"}`),
			"contacted h:4163\nwaiting: the cluster has not added it yet\n" +
				"lookupctl: r4 has not joined after 500ms: the cluster has not added it yet" + late},
		{"silent", []http.HandlerFunc{blank, hangUp}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nlookupctl: lost contact with r4 (" + hungUp + "), so the outcome is unknown; " +
				"run 'lookupctl members' against the cluster to see whether it has joined\n"},
		{"silent only at first", []http.HandlerFunc{blank, hangUp, hangUp, blank, hang}, ok(`{"message":"JOINING"}`),
			"contacted h:4163\nwaiting: a leader to take it in\n" +
				"lookupctl: r4 has not joined after 500ms: a leader to take it in" + late},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				a := serve(t, routes{"GET /cluster/status": inOrder(c.status...), "POST /cluster/join": c.join})
				lookupctl(t, a, "--timeout", "500ms", "join", "h:4163").want(t, 1, "", c.stderr)
			})
		})
	}
}

func TestJoinOutlastsASlowRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /cluster/status": inOrder(statusOfR4("4", "", "none", ""),
				lasting(3*contactGrace, hangUp, statusOfR4("4", "c1", "voter", votersJSON))),
			"POST /cluster/join": ok(`{"message":"JOINING"}`),
		})
		lookupctl(t, a, "join", "h:4163").want(t, 0, "r4 is a voter in cluster c1, which has 2 voters\n",
			"contacted h:4163\nlost contact with r4, so the outcome is unknown; retrying until --timeout\n")
	})
}

func TestInterruptedJoin(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	a := serve(t, routes{"POST /cluster/join": ok(`{"message":"JOINING"}`)})
	var polls atomic.Int64
	a.set("GET /cluster/status", func(w http.ResponseWriter, r *http.Request) {
		if !r.Close && polls.Add(1) == 3 {
			cancel()
		}
		statusOfR4("4", "", "none", "")(w, r)
	})
	(&run{ctx: ctx}).do(t, "--addr", a.URL, "join", "h").want(t, 1, "",
		"contacted h\nwaiting: the cluster has not added it yet\n"+
			"lookupctl: interrupted; the change may still be applied; check with 'lookupctl status' before retrying\n")
}

func TestJoinNamesTheSettingsToKeep(t *testing.T) {
	const members = `,"members":[{"name":"r1","id":"1","role":"leader","addresses":{"gossip":"10.0.0.1:4163"}},` +
		`{"name":"r4","id":"4","role":"voter","addresses":{"gossip":"10.0.0.4:4163"}}]`
	a := serve(t, routes{
		"GET /cluster/status": inOrder(statusOfR4("4", "", "none", ""), statusOfR4("4", "c1", "voter", members)),
		"POST /cluster/join":  ok(`{"message":"JOINING"}`),
	})
	if r := lookupctl(t, a, "join", "r1"); r.code != 0 ||
		!strings.HasSuffix(r.stderr.String(), ": -join=10.0.0.1:4163,10.0.0.4:4163 -bootstrap-expect=3\n") {
		t.Errorf("exit code %d, %s", r.code, &r.stderr)
	}
}
