package ctl

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestLeave(t *testing.T) {
	const others = `{"name":"r2","id":"2","role":"leader","alive":true,"health":"healthy",` +
		`"addresses":{"http":"OTHER"}},` +
		`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","addresses":{"http":"OTHER"}}`
	const r1 = `,{"name":"r1","id":"1","role":"%s","alive":true,"addresses":{"http":"OTHER"}}`
	mine := func(other string) string {
		return `{"name":"r1","id":"1","role":"voter","cluster_id":"c1","members":[` +
			strings.ReplaceAll(others+fmt.Sprintf(r1, "voter"), "OTHER", other) + `]}`
	}
	with := func(tail string) http.HandlerFunc {
		return ok(`{"id":"2","members":[` + strings.ReplaceAll(others+tail, "OTHER", "h2:4161") + `]}`)
	}
	const waits = "removed dead replica r5 (id 5)\nr1 is leaving\n"
	const table = "REMAINS  ROLE    HEALTH   HTTP\nr2       leader  healthy  "
	for _, c := range []struct {
		name, stdout string
		args         string
		after        http.HandlerFunc // r1's status after it has left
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
			"r1 has left cluster c1\n" +
				"The remaining replicas are unreachable from this machine. Their last known state was:\n" +
				table + "b\nr3       voter   gone     b\n", "leave",
			statusOfR4("9", "", "none", ""), hangUp},
		{"in JSON", `{"name":"r1","id":"1","remain":[` +
			`{"name":"r2","id":"2","role":"leader","alive":true,"health":"healthy","applied_index":0,"lag":0,` +
			`"last_contact_ms":0,"divergences":0,"version":"","gone_ms":0,"leaving":false,` +
			`"addresses":{"tcp":"","http":"h2:4161","cluster":"","gossip":""}` + noTLS + `},` +
			`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","applied_index":0,"lag":0,` +
			`"last_contact_ms":0,"divergences":0,"version":"","gone_ms":0,"leaving":false,` +
			`"addresses":{"tcp":"","http":"h2:4161","cluster":"","gossip":""}` + noTLS + `}],"seen_out":true,` +
			`"removed":[{"name":"r5","id":"5"}]}` + "\n",
			"-o json leave --force", statusOfR4("9", "", "none", ""), with("")},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := serve(t, routes{"GET /cluster/status": c.others})
			a := serve(t,
				routes{"GET /cluster/status": inOrder(ok(mine(b.host())), ok(mine(b.host())), hangUp, c.after),
					"POST /cluster/leave": ok(`{"message":"LEFT","removed":[{"name":"r5","id":"5"}]}`)})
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

func TestLeaveAfterLosingContact(t *testing.T) {
	member, empty := statusOfR4("4", "c1", "voter", ""), statusOfR4("9", "", "none", "")
	const stdout = "r4 has left cluster c1\n" +
		"The remaining replicas are unreachable from this machine. Their last known state was:\n" +
		"REMAINS  ROLE  HEALTH  HTTP\n"
	for _, c := range []struct {
		name, timeout string
		status        http.HandlerFunc
		cause         string // why contact was lost
		takes         time.Duration
	}{
		{"the tunnel ends", "2m", hangUp, hungUp, 5 * time.Second},
		{"the tunnel hangs", "2m", hang, "timed out after 5s", 10 * time.Second},
		{"a proxy responds", "2m", reply(502, ""), "502 Bad Gateway", 5 * time.Second},
		{"the timeout comes first", "2s", hangUp, hungUp, 2 * time.Second},
		{"the first poll outlasts the timeout", "2s", hang, "deadline", 2 * time.Second},
		{"a reachable replica is awaited", "2m", lasting(time.Minute, member, empty), "", time.Minute},
		{"short gaps do not add up", "2m",
			lasting(4*time.Second, hangUp, lasting(time.Second, member, lasting(4*time.Second, hangUp, empty))),
			"", 9 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				a := serve(t, routes{
					"GET /cluster/status": inOrder(member, c.status),
					"POST /cluster/leave": ok(`{"message":"LEFT"}`),
				})
				stderr := "r4 is leaving\n"
				if c.cause != "" {
					stderr += "lost contact with r4 (" + c.cause + "); it has left, but lookupctl could not " +
						"confirm that it is empty and ready to join again\n"
				}
				began := time.Now()
				r := &run{
					settings: func(s *settings) { s.pollEvery = 100 * time.Millisecond },
					// The request's timeout and the command's may expire together.
					names: []string{"context deadline exceeded", "deadline", "timed out after 2s", "deadline"},
				}
				r.do(t, "--addr", a.URL, "--timeout", c.timeout, "leave").want(t, 0, stdout, stderr)
				if took := time.Since(began).Truncate(time.Second); took != c.takes {
					t.Errorf("leave took %s, want %s", took, c.takes)
				}
			})
		})
	}
}

func TestLeaveWaitsForTheRestart(t *testing.T) {
	const gossip = `,"addresses":{"gossip":"10.0.0.4:4163"}`
	for stage, meanwhile := range map[string]http.HandlerFunc{
		"about to close its ports": statusOfR4("4", "c1", "none", gossip),
		"opening its data path":    statusOfR4("", "", "none", ""),
	} {
		for _, lasts := range []time.Duration{0, 10 * time.Second, time.Hour} {
			inBubble(t, func(t *testing.T) {
				a := serve(t, routes{
					"GET /cluster/status": inOrder(statusOfR4("4", "c1", "voter", gossip),
						lasting(lasts, meanwhile, statusOfR4("9", "", "none", gossip))),
					"POST /cluster/leave": ok(`{"message":"LEFT"}`),
				})
				began := time.Now()
				r := &run{settings: func(s *settings) { s.pollEvery = 100 * time.Millisecond }}
				r.do(t, "--addr", a.URL, "--timeout", "1m", "leave")
				took, stderr := time.Since(began).Truncate(time.Second), r.stderr.String()
				warned := strings.Contains(stderr, "data path")
				if r.code != 0 || took != min(lasts, time.Minute) || warned != (lasts > time.Minute) {
					t.Errorf("%s for %s: exit code %d after %s: %s", stage, lasts, r.code, took, stderr)
				}
			})
		}
	}
}

func TestInterruptedLeave(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		a := serve(t, routes{
			"GET /cluster/status": inOrder(ok(statusJSON), hangUp),
			"POST /cluster/leave": ok(`{"message":"LEFT"}`),
		})
		(&run{ctx: ctx}).do(t, "--addr", a.URL, "leave").want(t, 1, "", "r1 is leaving\n"+
			"lookupctl: interrupted; the change may still be applied; check with 'lookupctl status' before retrying\n")
	})
}

func TestLeaveErrors(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /cluster/status": ok(statusJSON),
			"POST /cluster/leave": reply(409, `{"message":"LEAVE_REFUSED","reason":"r1 is the only voter: stop it"}`),
		})
		lookupctl(t, a, "leave").want(t, 1, "",
			"lookupctl: http://a returned LEAVE_REFUSED: r1 is the only voter: stop it\n")
		a.set("POST /cluster/leave", hangUp)
		lookupctl(t, a, "leave").want(t, 1, "", "lookupctl: no response: http://a: "+hungUp+
			"; the change may still be applied; check with 'lookupctl status' before retrying\n")
		a.set("POST /cluster/leave", ok(`{"message":"LEFT"}`))
		lookupctl(t, a, "--timeout", "500ms", "leave").want(t, 1, "", "r1 is leaving\n"+
			"lookupctl: r1 has not left after 500ms: its role is still leader; the replica keeps trying; see "+
			"'lookupctl --addr http://a status'\n")
	})
}

func TestMembershipChangeThroughANameWithSeveralAddresses(t *testing.T) {
	const members = `,"addresses":{"gossip":"10.0.0.4:4163"},"members":[` +
		`{"name":"r4","id":"4","role":"voter","addresses":{"gossip":"10.0.0.4:4163"}},` +
		`{"name":"down","id":"6","role":"voter","addresses":{"gossip":"10.0.0.6:4163"}},` +
		`{"name":"removed","id":"7","role":"none","addresses":{"gossip":"10.0.0.7:4163"}},` +
		`{"name":"neighbor","id":"8","role":"voter","addresses":{"gossip":"10.0.0.8:5163"}}]`
	for _, c := range []struct {
		name, ips string
		other     string // the replica that the refusal names
	}{
		{"two replicas", "10.0.0.4 10.0.0.5", "r5"},
		{"IPv4 and IPv6", "10.0.0.4 fd00::5", "r5"},
		{"a member that is down", "10.0.0.4 10.0.0.6", "down"},
		{"one address", "10.0.0.4", ""},
		{"several addresses of one replica", "10.0.0.4 10.0.1.4 fd00::4", ""},
		{"its gossip address does not serve HTTP", "10.0.1.4 10.0.0.4", ""},
		{"a stale address", "10.0.0.4 10.0.0.9", ""},
		{"a stale address that never responds", "10.0.0.4 10.0.0.3", ""},
		{"a former member", "10.0.0.4 10.0.0.7", ""},
		{"a member on other ports", "10.0.0.4 10.0.0.8", ""},
	} {
		for _, command := range []string{"leave", "join h"} {
			t.Run(c.name+"/"+command, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					network := simnet.New(1)
					simulatedHosts.Store(t, network.Add("operator", "10.0.0.1", "fd00::1").Host())
					defer simulatedHosts.Delete(t)
					network.SetName("lookup", strings.Fields(c.ips)...)
					start := func(m *simnet.Machine, address string, status http.HandlerFunc) *fake {
						l, err := m.Host().Listen("tcp", address)
						if err != nil {
							t.Fatal(err)
						}
						return serveAt(t, l, routes{"GET /cluster/status": status})
					}
					address := ":4161"
					if strings.HasPrefix(c.ips, "10.0.1.4") {
						address = "10.0.1.4:4161"
					}
					r4 := start(network.Add("r4", "10.0.0.4", "10.0.1.4", "fd00::4"), address,
						statusOfR4("4", "c1", "voter", members))
					r5 := start(network.Add("r5", "10.0.0.5", "fd00::5"), ":4161", ok(`{"name":"r5","id":"5"}`))
					start(network.Add("stranger", "10.0.0.3"), ":4161", hang)
					r4.set("POST /cluster/join", ok(`{"message":"MEMBER"}`))
					r4.set("POST /cluster/leave", func(w http.ResponseWriter, r *http.Request) {
						r4.set("GET /cluster/status", statusOfR4("9", "", "none", ""))
						ok(`{"message":"LEFT"}`)(w, r)
					})

					r := &run{env: []string{"LOOKUPCTL_ADDR=lookup"}}
					r.do(t, strings.Fields("--timeout 1s "+command)...)
					code, posts := 0, 1
					if c.other != "" {
						code, posts = 2, 0
						verb := strings.Fields(command)[0]
						r.want(t, code, "", "lookupctl: "+verb+" acts on one replica, but lookup leads to both r4 and "+
							c.other+"; choose one with --addr; see 'lookupctl "+verb+" --help'\n")
					}
					if got := append(r4.asked("POST"), r5.asked("POST")...); r.code != code || len(got) != posts {
						t.Errorf("exit code %d after posting %q: %s", r.code, got, r.stderr.String())
					}
				})
			})
		}
	}
}

// The name may lead to several replicas, so leave must not go ahead without the check.
func TestLeaveWhenTheNameStopsResolving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		simulatedHosts.Store(t, network.Add("operator", "10.0.0.1").Host())
		defer simulatedHosts.Delete(t)
		network.SetName("lookup", "10.0.0.4")
		l, err := network.Add("r4", "10.0.0.4").Host().Listen("tcp", ":4161")
		if err != nil {
			t.Fatal(err)
		}
		r4 := serveAt(t, l, routes{"GET /cluster/status": func(w http.ResponseWriter, r *http.Request) {
			network.SetName("lookup")
			statusOfR4("4", "c1", "voter", "")(w, r)
		}})
		r := new(run).do(t, "--addr", "lookup", "leave", "--force")
		if posted := r4.asked("POST"); len(posted) > 0 || !strings.Contains(r.stderr.String(), "leads to one replica") {
			t.Errorf("posted %q: %s", posted, &r.stderr)
		}
	})
}

// Through a load balancer, leave would erase whichever replica gets the request.
func TestMembershipChangesRefuseALoadBalancer(t *testing.T) {
	for _, args := range [][]string{{"leave"}, {"join", "h"}} {
		var requests atomic.Int64
		a := serve(t, routes{"GET /cluster/status": func(w http.ResponseWriter, r *http.Request) {
			ok(fmt.Sprintf(`{"name":"r%d","id":"%[1]d","role":"voter"}`, requests.Add(1)%2))(w, r)
		}})
		if r := lookupctl(t, a, args...); r.code != exitUsage || len(a.asked("POST")) > 0 ||
			!strings.Contains(r.stderr.String(), "leads to both r1 and r0") {
			t.Errorf("%s: exit code %d, posted %q: %s", args, r.code, a.asked("POST"), &r.stderr)
		}
	}
}
