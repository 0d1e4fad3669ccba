package ctl

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /topics": hang,
			"GET /nodes": func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.WriteString(w, "{")
				_ = http.NewResponseController(w).Flush()
				hang(w, r)
			},
			"GET /cluster/snapshot":     hang,
			"POST " + restoreTopicsPath: hang,
			"POST /cluster/transfer":    hang,
		})
		for args, want := range map[string]string{
			"topics":           "no response: http://a: timed out after 300ms" + nobody,
			"nodes":            "no response: http://a: timed out after 300ms" + nobody,
			"transfer":         "no response: http://a: timed out after 300ms" + doubt,
			"snapshot save -":  "save snapshot: no response: http://a: no progress for 300ms" + nobody,
			"snapshot restore": "restore snapshot: no response: http://a: no progress for 300ms" + doubt,
		} {
			line := append([]string{"--timeout", "300ms"}, strings.Fields(args)...)
			if args == "snapshot restore" {
				line = append(line, snapshotFile(t))
			}
			lookupctl(t, a, line...).want(t, 1, "", "lookupctl: "+want+"\n")
		}
	})
}

func TestFailover(t *testing.T) {
	gone := dead(t)
	refused := gone + ": dial tcp " + strings.TrimPrefix(gone, "http://") + ": connect: connection refused"
	for args, call := range asks() {
		if strings.HasPrefix(args, "join") || strings.HasPrefix(args, "leave") ||
			strings.Contains(args, "snapshot") || args == "watch" || args == "verify" {
			continue
		}
		b := serve(t, routes{call: ok(`{"id":"1","topics":[],"channels":[],"producers":[],"message":"DONE"}`)})
		if strings.HasPrefix(args, "channel create") {
			args += " --skip-nsqds"
		}
		for _, first := range []string{gone, serve(t, routes{call: reply(503, `{"message":"NO_LEADER"}`)}).URL} {
			r := (&run{env: []string{"LOOKUPCTL_ADDR=" + first + "," + b.URL}}).do(t, strings.Fields(args)...)
			if r.code != 0 || (r.stderr.String() != "" && !strings.Contains(args, "delete")) { // It warns of nsqds.
				t.Errorf("%s: exit code %d, %s", args, r.code, r.stderr.String())
			}
		}
		// If all replicas fail, the error also names the ones that did not respond.
		b.set(call, reply(503, `{"message":"NO_LEADER"}`))
		r := &run{names: []string{b.host(), "b"}}
		r.do(t, append([]string{"--addr", gone, "--addr", b.URL}, strings.Fields(args)...)...)
		r.want(t, 1, "",
			"lookupctl: "+
				forChange(
					"http://b returned NO_LEADER: the cluster has no leader; check the replicas with 'lookupctl "+
						"members'", strings.Fields(call)[1])+" (no response: "+gone+")\n")
		(&run{}).do(t, append([]string{"--addr", gone}, strings.Fields(args)...)...).want(t, 1,
			"", "lookupctl: no response: "+refused+nobody+"\n")
	}
}

// hungReplica accepts connections, but responds to no request.
func hungReplica(t *testing.T) *httptest.Server {
	t.Helper()
	return serveAll(t, hang)
}

// serveAll starts a server with one handler for all routes.
func serveAll(t *testing.T, h http.HandlerFunc) *httptest.Server {
	t.Helper()
	server := &httptest.Server{Listener: listen(t), Config: &http.Server{Handler: h}}
	server.Start()
	t.Cleanup(server.Close)
	return server
}

// probeTime is lost if no address looks like a replica's. The fakes lack the probe's route, as nsqlookupd does.
const probeTime = 2 * time.Second

// A replica that hangs costs a command one ordinary timeout at most, even if it allows its change more.
func TestHungFirstReplicaCostsOneTimeout(t *testing.T) {
	const slow = 3 * defaultTimeout // how long the change takes at the replica that works
	for name, c := range map[string]struct {
		command, change string
		status          http.HandlerFunc
	}{
		"apply":    {"apply -f " + writeFile(t, `topics.t = ["a", "b"]`), "/topics/apply", ok(statusJSON)},
		"import":   {"import --from SOURCE", "/topics/apply", ok(statusJSON)},
		"undelete": {"topic undelete t", "/topic/undelete", ok(statusJSON)},
		"restore":  {"snapshot restore " + snapshotFile(t), restoreTopicsPath, ok(statusJSON)},

		"undelete without the status": {"channel undelete t a", "/channel/undelete", unauthorized},
		"restore without the status":  {"snapshot restore " + snapshotFile(t), restoreTopicsPath, unauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				hung := hungReplica(t)
				nsqd := nsqdWith(t, backlogged).host()
				b, source := replicaOf(t, nsqd, lacksAll), oldReplicaOf(t, nsqd)
				b.set("GET /cluster/status", c.status)
				b.set("GET /topics", ok(`{"topics":["t"],"channels":{"t":["a"]}}`))
				b.set("POST "+c.change, after(slow, b.routes["POST "+c.change]))
				start := time.Now()
				args := strings.Fields(strings.Replace(c.command, "SOURCE", source.URL, 1))
				r := (&run{env: []string{"LOOKUPCTL_ADDR=" + hung.URL + "," + b.URL}}).do(t, args...)
				if took := time.Since(start).Round(time.Second); r.code != 0 || took != probeTime+defaultTimeout+slow {
					t.Errorf("exit code %d after %s", r.code, took)
				}
			})
		})
	}
}

// These commands go on after a rejected read, and must not wait for the hung replica again.
func TestRejectedReadCostsNoSecondTimeout(t *testing.T) {
	absent := reply(http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`)
	for command, read := range map[string]http.HandlerFunc{
		"lookup t":                        absent,
		"channel create t c --skip-nsqds": absent,
		"topic delete t --skip-nsqds":     unauthorized,
		"drain 10.0.0.1:4151":             unauthorized,
	} {
		t.Run(command, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := serve(t, routes{
					"GET /lookup":          read,
					"GET /topics":          read,
					"GET /nodes":           read,
					"POST /channel/create": ok(""),
					"POST /topic/delete":   ok(""),
					"POST /producer/drain": ok(`{"message":"DRAINED"}`),
				})
				start := time.Now()
				r := (&run{env: []string{"LOOKUPCTL_ADDR=" + hungReplica(t).URL + "," + b.URL}}).
					do(t, strings.Fields(command)...)
				took := time.Since(start).Round(time.Second)
				if took != probeTime+defaultTimeout || len(b.asked(http.MethodGet)) < 2 {
					t.Errorf("exit code %d after %s and the reads %q", r.code, took, b.asked(http.MethodGet))
				}

				var tokens atomic.Int64
				b.set("HEAD /cluster/status", countingTokens(&tokens, fromNSQ(http.StatusMethodNotAllowed)))
				start = time.Now()
				(&run{env: []string{"LOOKUPCTL_TOKEN=secret", "LOOKUPCTL_ADDR=" + hungReplica(t).URL + "," + b.URL}}).
					do(t, strings.Fields(command)...)
				if took := time.Since(start); took > 300*time.Millisecond || tokens.Load() > 0 {
					t.Errorf("with probes, it took %s, and %d of them had the token", took, tokens.Load())
				}
			})
		})
	}
}

// The second address may be an nsqlookupd, or a replica that does not know the token yet.
func TestWaitingCommandReturnsToTheFirstAddress(t *testing.T) {
	const outageBegins, outageEnds = 1500 * time.Millisecond, 4500 * time.Millisecond
	const row = `{"broadcast_address":"127.0.0.1","tcp_port":4150,"http_port":4151}`
	lacksRoute := reply(http.StatusNotFound, `{"message":"NOT_FOUND"}`)
	for command, reject := range map[string]http.HandlerFunc{
		"can-restart --wait r2":           lacksRoute,
		"drain 127.0.0.1:4150 --wait":     lacksRoute,
		"watch":                           unauthorized,
		"history --follow":                unauthorized,
		"shadow --every 1s --from SOURCE": unauthorized,
		"keyring rotate":                  unauthorized,
	} {
		for outage, fail := range map[string]http.HandlerFunc{"hangs up": hangUp, "hangs": hang} {
			t.Run(command+"/"+outage, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					l, err := hostOf(t).Listen("tcp", "127.0.0.1:4151")
					if err != nil {
						t.Fatal(err)
					}
					serveAt(t, l, routes{"GET /stats": lasting(15*time.Second, stats("9", "5"), stats("9", "0"))})
					replica := &fake{routes: routes{
						"GET /cluster/status":   ok(migrationStatus("joining")),
						"GET /cluster/nsqds":    ok(`{"nsqds":[` + row + `],"drained":[]}`),
						"GET /cluster/history":  after(time.Second, ok(`{"index":7,"records":[]}`)),
						"GET /cluster/keyring":  ok(keyringOld),
						"POST /cluster/keyring": ok(keyringOld),
						"GET /topics":           ok(`{"topics":[]}`),
						"GET /publishers":       ok(`{"publishers":[]}`),
						"POST /producer/drain":  ok(`{"message":"DRAINED"}`),
					}}
					replica.show(world{index: 1, nodes: row})

					ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
					defer cancel()
					var wasRejected, hasReturned atomic.Bool
					first := serveAll(t, lasting(outageBegins, replica.ServeHTTP, lasting(outageEnds-outageBegins, fail,
						func(http.ResponseWriter, *http.Request) {
							hasReturned.Store(wasRejected.Load())
							cancel()
						})))
					second := serveAll(t, func(w http.ResponseWriter, r *http.Request) {
						wasRejected.Store(true)
						reject(w, r)
					})
					args := strings.Fields(strings.Replace(command, "SOURCE", serveAll(t, replica.ServeHTTP).URL, 1))
					r := &run{
						ctx:      ctx,
						env:      []string{"LOOKUPCTL_ADDR=" + first.URL + "," + second.URL},
						settings: func(s *settings) { s.pollEvery = time.Second },
					}
					if r.do(t, args...); !hasReturned.Load() {
						t.Errorf("rejected: %t, exit code %d\n%s", wasRejected.Load(), r.code, &r.stderr)
					}
				})
			})
		}
	}
}

func TestSlowChangeWaitsForTheLastReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := replicaOf(t, nsqdWith(t, backlogged).host(), lacksAll)
		r.set("GET /cluster/status", after(2*defaultTimeout, ok(statusJSON)))
		if got := (&run{env: []string{"LOOKUPCTL_ADDR=" + r.URL}}).do(t, "topic", "undelete", "t"); got.code != 0 {
			t.Errorf("%+v", got)
		}
	})
}

func TestSlowChangePrefersATroubledReplicaToAHungOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		hung := hungReplica(t)
		troubled := replicaOf(t, nsqdWith(t, backlogged).host(), lacksAll)
		troubled.set("GET /cluster/status", ok(`{"commit":{"state":"delayed","for_ms":3000},`+statusJSON[1:]))
		start := time.Now()
		r := (&run{env: []string{"LOOKUPCTL_ADDR=" + troubled.URL + "," + hung.URL}}).do(t, "topic", "undelete", "t")
		if took := time.Since(start).Round(time.Second); r.code != 0 || took != defaultTimeout {
			t.Errorf("exit code %d after %s", r.code, took)
		}
	})
}

// A request that may have taken effect is not sent to another replica.
func TestClusterChangesAreNotResent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, h := range []http.HandlerFunc{hangUp, hang, reply(503, `{"message":"NOT_COMMITTED"}`),
			reply(500, ""), reply(504, "")} {
			a := serve(t, routes{"POST /cluster/remove": h, "POST /cluster/transfer": h})
			a.set("POST "+restoreTopicsPath, h)
			b := serve(t, routes{})
			for _, args := range [][]string{{"remove", "r3"}, {"transfer"}, {"snapshot", "restore", snapshotFile(t)}} {
				r := (&run{}).do(t,
					append([]string{"--timeout", "400ms", "--addr", a.URL, "--addr", b.URL}, args...)...)
				if r.code != 1 || len(b.asked("POST")) != 0 {
					t.Errorf("%q: exit code %d, %s, second got %q", args, r.code, r.stderr.String(), b.asked("POST"))
				}
			}
			if n := len(a.asked("POST")); n != 3 {
				t.Errorf("%d calls", n)
			}
		}
	})
}

func TestOldEnvelope(t *testing.T) {
	a := serve(t, routes{"GET /topics": ok(`{"status_code":200,"status_txt":"OK","data":{"topics":["t"]}}`),
		"GET /lookup": reply(500, `{"status_code":500,"status_txt":"INVALID_TOPIC","data":null}`)})
	lookupctl(t, a, "topics").want(t, 0, "t\n", "")
	lookupctl(t, a, "lookup", "t").want(t, 1, "",
		"lookupctl: http://a returned INVALID_TOPIC: check that this is a raftlookupd HTTP address, and see the "+
			"server's log\n")
}
