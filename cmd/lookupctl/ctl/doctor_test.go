package ctl

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestDoctor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /cluster/status": diagnosed(statusJSON),
			"GET /ping":           ok("OK"),
			"GET /cluster/nsqds":  ok(`{"nsqds":[]}`),
		})
		r := lookupctl(t, a, "--timeout", "1s", "doctor")
		for _, want := range []string{
			"PROBLEM      r3 is down\n  Impact     the cluster still works, but one more failure loses quorum\n" +
				"  Fix        restart r3: ",
			" remove r3`\n  Kind       replica_down\n",
			"\n1 problem, 0 warnings. Checked: the cluster, as its replicas see it.\n" +
				"Not checked: the replicas' advertised addresses"} {
			if !strings.Contains(r.stdout.String(), want) {
				t.Errorf("no %q in\n%s", want, r.stdout.String())
			}
		}
		if r.code != exitFailed || r.stderr.String() != "lookupctl: 1 problem found; see above for details\n" {
			t.Errorf("exit code %d, %s", r.code, r.stderr.String())
		}

		text := (&run{}).do(t, "doctor", "--", "-raft-timeout", "1ms").stdout.String()
		if !strings.HasPrefix(text, "PROBLEM") || strings.Contains(text, "Kind") {
			t.Errorf("want a problem without a kind, got\n%s", text)
		}

		machine := (&run{}).do(t, "doctor", "-o", "json", "--", "-raft-timeout", "1ms")
		machine.want(t, exitFailed,
			`{"problems":1,"warnings":0,"findings":[{"severity":"problem","check":"configuration",`+
				`"kind":"configuration","where":[],"topics":[],`+
				`"what":"the configuration is invalid: -raft-timeout: must be from 50ms to 10s, not 1ms",`+
				`"why":"the replica cannot start, or starts without a protection",`+
				"\"do\":\"correct the setting; to list the flags, run: `raftlookupd -help`\""+
				`}],`+
				`"checks":["configuration"],"not_checked":[]}`+"\n",
			"lookupctl: 1 problem found; see above for details\n")
		if file := (&run{}).do(t, "doctor", "missing.toml"); !strings.Contains(file.stdout.String(),
			"read config file missing.toml") {
			t.Errorf("a file: %s", file.stdout.String())
		}
	})
}

// --strict changes the exit code for a warning, and never the report.
func TestDoctorExitCodes(t *testing.T) {
	if limit, err := platform.OpenFiles(); err == nil && limit < findings.MinOpenFiles {
		t.Skip("doctor warns about this machine's limit on open files")
	}
	inBubble(t, func(t *testing.T) {
		cluster := func(finding string) []string {
			a := serve(t, routes{
				"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","summary":{"title":"fine"},` +
					`"findings":[` + finding + `]}`),
				"GET /cluster/nsqds": ok(`{"nsqds":[]}`),
			})
			return []string{"--addr", a.URL}
		}
		machine := func(args ...string) []string {
			return append([]string{"--", "-data-path", t.TempDir(), "-broadcast-address=127.0.0.1",
				"-tcp-address=127.0.0.1:0", "-http-address=127.0.0.1:0"}, args...)
		}
		for name, c := range map[string]struct {
			args          []string
			plain, strict int
		}{
			"healthy cluster":        {cluster(""), 0, 0},
			"cluster with a note":    {cluster(`{"severity":"note"}`), 0, 0},
			"cluster with a warning": {cluster(`{"severity":"warning"}`), 0, exitFailed},
			"cluster with a problem": {cluster(`{"severity":"problem"}`), exitFailed, exitFailed},
			"healthy machine":        {machine(), 0, 0},
			"machine with a warning": {machine("stray"), 0, exitFailed},
			"machine with a problem": {machine("-raft-timeout=1ms"), exitFailed, exitFailed},
		} {
			for _, format := range []string{"table", "json"} {
				plain := (&run{}).do(t, slices.Concat([]string{"doctor", "-o", format}, c.args)...)
				strict := (&run{}).do(t, slices.Concat([]string{"doctor", "-o", format, "--strict"}, c.args)...)
				if plain.code != c.plain || strict.code != c.strict || plain.stdout.String() != strict.stdout.String() {
					t.Errorf("%s, as %s: exit code %d, want %d:\n%s\nwith --strict %d, want %d:\n%s",
						name, format, plain.code, c.plain, &plain.stdout, strict.code, c.strict, &strict.stdout)
				}
			}
		}
	})
}

func TestDoctorAsksEveryAddress(t *testing.T) {
	const (
		member = `{"name":"r1","id":"1","cluster_id":"c1","role":"leader","summary":{"title":"fine"},"findings":[` +
			`{"severity":"note","kind":"number_of_voters","what":"a migration is in progress","do":"continue"}]}`
		stranded = `{"name":"r2","id":"2","role":"none","summary":{"title":"alone"},"findings":[` +
			`{"severity":"problem","kind":"no_cluster","where":["r2"],"what":"r2 has not joined","do":"run ` +
			"`lookupctl join ADDRESS`" + `"}]}`
	)
	inBubble(t, func(t *testing.T) {
		at := func(status string) string {
			return serve(t, routes{"GET /cluster/status": ok(status), "GET /cluster/nsqds": ok(`{"nsqds":[]}`)}).URL
		}
		r1, r2, nsqlookupd, silent := at(member), at(stranded), serve(t, routes{}).URL, dead(t)
		peer := strings.NewReplacer(`"r1"`, `"r3"`, `"1"`, `"3"`).Replace(member)
		foreign := at(strings.Replace(peer, "c1", "c2", 1))
		unjoined := []string{"r2 has not joined", "`lookupctl --addr " + r2 + " join ADDRESS`", "until r2 has joined",
			"1 problem, 0 warnings, 1 note"}
		for name, c := range map[string]struct {
			addrs, want []string
			code        int
		}{
			"not joined":        {[]string{r1, r2, nsqlookupd}, unjoined, exitFailed},
			"not joined, first": {[]string{r2, r1, r2 + "/"}, unjoined, exitFailed},
			"another cluster":   {[]string{r1, foreign}, []string{"r3 at " + foreign + " is not in"}, exitFailed},
			"joined":            {[]string{r1, at(peer)}, []string{"continue", "0 problems, 0 warnings, 1 note"}, 0},
			"several checks":    {[]string{r1}, []string{"Checked: the cluster, as its replicas see it; "}, 0},
			"no replica":        {[]string{silent, r1, nsqlookupd}, []string{"Not checked: " + silent, nsqlookupd}, 0},
		} {
			r := (&run{}).do(t, "--addr", strings.Join(c.addrs, ","), "doctor")
			for _, want := range c.want {
				if r.code != c.code || !strings.Contains(r.stdout.String(), want) {
					t.Errorf("%s: exit code %d, want %d and %q in\n%s", name, r.code, c.code, want, r.stdout.String())
				}
			}
		}
		// Only a member knows the nsqds.
		a := serve(t, routes{"GET /cluster/status": ok(member), "GET /cluster/nsqds": reply(500, "")})
		r := (&run{}).do(t, "--addr", r2+","+a.URL, "doctor")
		if !strings.Contains(r.stderr.String(), "skipped the nsqd checks: "+a.URL) {
			t.Errorf("the member did not list the nsqds, but doctor says: %s", &r.stderr)
		}
	})
}

// After a rolling restart, nsqds can be missing connections even though none of them lost all of
// its connections.
func TestDoctorAllowsForReconnecting(t *testing.T) {
	const voter = `"role":"voter","alive":true,"health":"healthy","without_quorum":"overlay"}`
	for started, warns := range map[string]bool{"11:58:59": true, "11:59:01": false} {
		inBubble(t, func(t *testing.T) {
			a := serve(t, routes{
				"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","summary":{"title":"fine"},` +
					`"members":[{"name":"r1",` + voter + `,{"name":"r2",` + voter + `]}`),
				"GET /cluster/nsqds":   ok(`{"nsqds":[{"broadcast_address":"n1","sessions":[{"replica":"r1"}]}]}`),
				"GET /cluster/history": ok(`{"records":[]}`),
				"GET /cluster/history?kind=replica_started&limit=1": ok(
					`{"records":[{"kind":"replica_started","time":"2024-02-29T` + started + `Z"}]}`),
			})
			out := lookupctl(t, a, "doctor").stdout.String()
			if strings.Contains(out, "not connected to every voter") != warns ||
				strings.Contains(out, "Not checked: whether each nsqd knows") == warns {
				t.Errorf("a replica started at %s:\n%s", started, out)
			}
		})
	}
}

// A networks file translates /nodes for the client that asks, but not /cluster/nsqds.
func TestDoctorChecksTheNamesThatClientsGet(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for listed, want := range map[string]string{"10.0.0.7": "0 warnings", "outer": "this machine: outer"} {
			a := serve(t, routes{
				"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","summary":{"title":"fine"}}`),
				"GET /cluster/nsqds":  ok(`{"nsqds":[{"broadcast_address":"inner"}]}`),
				"GET /nodes":          ok(`{"producers":[{"broadcast_address":"` + listed + `"}]}`),
			})
			got := lookupctl(t, a, "doctor").stdout.String()
			if !strings.Contains(got, want) || strings.Contains(got, "inner") ||
				strings.Contains(got, "-networks-file") != (listed == "outer") {
				t.Errorf("listed as %s:\n%s", listed, got)
			}
		}
	})
}

func TestDoctorFindsARemoteNameThatIsLoopback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		simulatedHosts.Store(t, network.Add("local", "10.0.0.1").Host())
		defer simulatedHosts.Delete(t)
		network.SetName("n1", "127.0.1.1")
		for from, warns := range map[string]bool{"10.0.0.2": true, "10.0.0.1": false, "127.0.0.1": false} {
			a := serve(t, routes{
				"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","summary":{"title":"fine"}}`),
				"GET /cluster/nsqds":  ok(`{"nsqds":[{"broadcast_address":"n1"}]}`),
				"GET /nodes": ok(`{"producers":[{"broadcast_address":"n1",` +
					`"remote_address":"` + from + `:5000"}]}`),
			})
			got := lookupctl(t, a, "doctor").stdout.String()
			if strings.Contains(got, "loopback on this machine: n1") != warns ||
				strings.Contains(got, "0 warn") == warns {
				t.Errorf("an nsqd at %s:\n%s", from, got)
			}
		}
	})
}
