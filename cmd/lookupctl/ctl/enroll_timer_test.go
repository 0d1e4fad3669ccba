package ctl

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestEnrollSkipsAStranger(t *testing.T) { inBubble(t, testEnrollSkipsAStranger) }

func testEnrollSkipsAStranger(t *testing.T) {
	s := newEnrollSite(t, "staging")
	s.nsqd.set("GET /info", ok(`{"broadcast_address":"n1","tcp_port":4150,"hostname":"other"}`))
	s.hostname = "other"
	for _, r := range []*run{
		s.enroll(),
		lookupctl(t, s.replica, "enroll", "--all"),
		lookupctl(t, s.replica, "enroll", "--keep", "127.0.0.1:4150"),
	} {
		if out := r.stderr.String(); r.code != 1 || !strings.HasPrefix(out, "lookupctl: skipped 127.0.0.1:4150: ") {
			t.Errorf("exit code %d, %s", r.code, out)
		}
	}
	s.wantAddresses("staging")

	if r := lookupctl(t, s.replica, "enroll", "--keep", s.nsqd.host()); r.code != 0 {
		t.Errorf("a typed address: exit code %d, %s", r.code, &r.stderr)
	}
	s.wantAddresses("staging r1 r2 r3")
}

// listenAndSend returns the address of a server that sends a text to every client, and hangs up.
func listenAndSend(t *testing.T, text string) string {
	l := listen(t)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			bufio.NewReader(conn).ReadString('\n')
			io.WriteString(conn, text)
			conn.Close()
		}
	})
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	return l.Addr().String()
}

func TestTimerKeepsAFormerAddressWhileALookupdAnswers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		running, restricted := listenAndSend(t, "\x00\x00\x00\x02OK"), listenAndSend(t, "\x00\x00\x00\x03E_X")
		left, notALookupd := listenAndSend(t, ""), listenAndSend(t, "SSH-2.0\r\n")
		stopped := strings.TrimPrefix(dead(t), "http://")
		hung := listen(t)
		defer hung.Close()
		s := newEnrollSite(t, "r1")
		s.setMembers("c1", "r1", running, restricted, left, notALookupd, stopped, hung.Addr().String(), "10.9.9.9:4160")
		s.enroll()
		s.setMembers("c1", "r1")
		s.enroll()
		s.wantAddresses("r1 " + running + " " + restricted)
	})
}

func TestOnlyAManualEnrollAddsReaders(t *testing.T) {
	s := newEnrollSite(t, "r1")
	s.setMembers("c1", "r1", "r2", "reader")
	s.enroll()
	s.wantAddresses("r1 r2")
	lookupctl(t, s.replica, "enroll", "--all")
	s.enroll().want(t, 0, "", "")
	s.wantAddresses("r1 r2 reader")
	s.setMembers("c1", "r1", "r2")
	s.enroll()
	s.wantAddresses("r1 r2")
}

func TestTimerOfAReplicaThatCannotCommit(t *testing.T) {
	const connectedTo = `{"nsqds":[{"sessions":[{"replica":%q,"hostname":%q,"remote_address":%q}]}]}`
	for name, c := range map[string]struct{ before, replica, hostname, connection, after string }{
		"stranded":        {"name former", "r1", "n1", "n1:1", "name former r2 r3"},
		"restarted":       {"name", "r2", "n1", "n1:2", "name r2 r3"},
		"knows another":   {"name r3", "r1", "n1", "n1:1", "name r3"},
		"connected to r2": {"name", "r2", "n1", "n1:1", "name"},
		"behind one NAT":  {"name", "r2", "n2", "n1:1", "name r2 r3"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newEnrollSite(t, strings.Fields(c.before)...)
			os.WriteFile(s.stateFile, []byte("c1 former\n"), 0o600)
			s.setMembers("c1", "r1", "r2", "r3", "reader")
			s.replica.set("GET /nodes?consistency=linearizable", reply(503, `{"message":"NOT_CONFIRMED"}`))
			s.replica.set("GET /cluster/nsqds", ok(fmt.Sprintf(connectedTo, c.replica, c.hostname, c.connection)))
			if r := lookupctl(t, s.replica, "enroll", "--all"); r.code != 1 || len(s.nsqd.calls) > 0 {
				t.Errorf("a manual run: exit code %d, and the nsqd got %q", r.code, s.nsqd.calls)
			}
			if r := s.enroll(); r.code != 1 || strings.Count(r.stderr.String(), "\n") != 1 ||
				strings.Contains(r.stdout.String(), "added [r2 r3]") != (c.before != c.after) {
				t.Errorf("exit code %d, %s%s", r.code, &r.stdout, &r.stderr)
			}
			s.wantAddresses(c.after)
		})
	}
}

func TestEnrollRefusesAWrongStateFile(t *testing.T) {
	s := newEnrollSite(t, "other-cluster")
	for path, code := range map[string]int{"": 2, writeFile(t, "[topics]\n"): 1} {
		if s.stateFile = path; s.enroll().code != code {
			t.Errorf("%q: the exit code is not %d", path, code)
		}
	}
	s.wantAddresses("other-cluster")
}

func TestEnrollDoesNotEndQuietlyAfterAChange(t *testing.T) {
	s := newEnrollSite(t, "r1")
	for _, want := range []int{exitFailed, exitClosedPipe} {
		args := []string{"--addr", s.replica.URL, "enroll", "--all"}
		if code := Run(t.Context(), args, nil, nil, closedPipe{}, io.Discard); code != want {
			t.Errorf("exit code %d, want %d", code, want)
		}
	}
}

func TestTimerOfAReplicaThatStartedOnAFailedDisk(t *testing.T) {
	for _, c := range []struct {
		cause         api.CommitCause
		address, want string
	}{
		{api.CauseDisk, "r1", "name r2 r4"},
		{api.CauseDisk, "r9", "name"},
		{"", "r1", "name"},
	} {
		s := newEnrollSite(t)
		s.enroll()
		s.setMembers("c1", "r1", "r2", "r4", "reader")
		s.enroll()
		s.addresses = []string{"name"}
		status, _ := json.Marshal(api.Status{
			Role:      api.RoleNone,
			Addresses: api.Addresses{TCP: c.address},
			Commit:    api.Commit{State: api.CommitFailing, Cause: c.cause},
		})
		s.replica.set("GET /cluster/status", ok(string(status)))
		s.enroll()
		s.wantAddresses(c.want)
	}
}

// The read can succeed while nothing is committed.
func TestTimerTrustsAStatusThatSaysCommitsFail(t *testing.T) {
	for role, want := range map[api.Role]string{api.RoleVoter: "name former r2", api.RoleNone: "name former"} {
		s := newEnrollSite(t, "name", "former")
		os.WriteFile(s.stateFile, []byte("c1 former\n"), 0o600)
		status, _ := json.Marshal(api.Status{
			ClusterID: "c1",
			ID:        "1",
			Role:      role,
			Commit:    api.Commit{State: api.CommitFailing},
			Members:   []api.Member{{ID: "2", Role: api.RoleVoter, Addresses: api.Addresses{TCP: "r2"}}},
		})
		s.replica.set("GET /cluster/status", ok(string(status)))
		if r := s.enroll(); r.code != 0 || (len(s.nsqd.calls) == 0) != (role == api.RoleNone) {
			t.Errorf("%s: exit code %d after %q, %s", role, r.code, s.nsqd.calls, &r.stderr)
		}
		s.wantAddresses(want)
	}
}

func TestEnrollWithoutAReplicaChangesNothing(t *testing.T) {
	s := newEnrollSite(t, "old")
	s.setMembers("c1", "unknown")
	if r := lookupctl(t, s.replica, "enroll", "--all"); r.code != 1 {
		t.Errorf("exit code %d, %s", r.code, &r.stderr)
	}
	s.wantAddresses("old")
}

func TestEnrollNamesEveryFailure(t *testing.T) {
	s := newEnrollSite(t, "r1")
	s.nsqd.set("PUT /config/nsqlookupd_tcp_addresses", reply(500, ""))
	stopped := strings.TrimPrefix(dead(t), "http://")
	s.register(stopped, s.nsqd.host())
	if r := s.enroll(); r.code != 1 || r.stdout.String() != "" || !strings.Contains(r.stderr.String(), stopped) ||
		!strings.Contains(r.stderr.String(), s.nsqd.host()) {
		t.Errorf("exit code %d, %s%s", r.code, &r.stdout, &r.stderr)
	}
}

func TestEnrollWithLookupdsThatItCannotCheck(t *testing.T) {
	for address, c := range map[string]struct {
		isRefused bool
		says      string
	}{
		"127.0.0.1:4160": {true, "on the nsqds' own machines"},
		"10.9.9.9:4160":  {false, "cannot reach it"},
		"hidden:4160":    {false, "cannot reach it"},
	} {
		inBubble(t, func(t *testing.T) {
			s := newEnrollSite(t, address)
			r := lookupctl(t, s.replica, "enroll", "--all")
			if (len(s.nsqd.asked("PUT")) == 0) != c.isRefused || !strings.Contains(r.stderr.String(), c.says) {
				t.Errorf("%s: exit code %d after %q: %s", address, r.code, s.nsqd.calls, &r.stderr)
			}
		})
	}
}

// The timer is given several addresses. The replica "stuck" cannot commit, and an nsqd knows only that one.
func TestTimerWithSeveralReplicas(t *testing.T) {
	const enrolled, helped = "name r1 r2 r3", "name r1 r2"
	for _, c := range []struct {
		given, listed, stranded, says string
		code                          int
	}{
		{"good stuck", enrolled, helped, "", 0},
		{"stuck good", enrolled, helped, "", 0},
		{"confirming good", enrolled, helped, "", 0},
		{"down hung good stuck", enrolled, helped, "", 0},
		{"good down hung stuck", enrolled, helped, "", 0},
		{"good healthy", enrolled, "name", "", 0},
		{"good healthy-foreign", enrolled, "name", "", 0},
		{"good unlisting", enrolled, "name", "", 0},
		{"good denying stuck", enrolled, helped, "returned 403", 0},
		{"unreadable good", "name", "name", "returned 403", 1},
		{"nsqlookupd good", "name", "name", "returned NOT_FOUND", 1},
		{"good foreign", enrolled, "name", "another cluster", 0},
		{"foreign good", enrolled, "name", "another cluster", 0},
		{"good nameless", enrolled, helped, "", 0},
		{"down stuck", "name", helped, "NOT_CONFIRMED", 1},
		{"unlisting foreign", "name", "name", "another cluster", 1},
		{"confirming-unlisting", "name", "name", "returned 503", 1},
		{"down hung", "name", "name", "timed out", 1},
	} {
		inBubble(t, func(t *testing.T) {
			s, stranded := newEnrollSite(t, "name"), newEnrollSite(t, "name")
			const read, readStatus = "GET /nodes?consistency=linearizable", "GET /cluster/status"
			nodes := stranded.replica.routes["GET /nodes"]
			others := map[string]string{
				"good":       s.replica.URL,
				"hung":       serve(t, routes{read: hang, readStatus: hang}).URL,
				"denying":    serve(t, routes{readStatus: reply(403, "")}).URL,
				"nsqlookupd": serve(t, routes{read: nodes}).URL,
				"down":       "127.0.0.1:1",
			}
			var addrs []string
			for kind := range strings.FieldsSeq(c.given) {
				status := api.Status{ClusterID: "c1", ID: "r3", Role: api.RoleVoter}
				for _, id := range []string{"r1", "r2", "r3"} {
					status.Members = append(status.Members,
						api.Member{ID: id, Role: api.RoleVoter, Addresses: api.Addresses{TCP: id}})
				}
				replica := serve(t, routes{"GET /nodes": nodes, read: reply(503, `{"message":"NOT_CONFIRMED"}`)})
				status.Commit.State = api.CommitFailing
				for trait := range strings.SplitSeq(kind, "-") {
					switch trait {
					case "healthy":
						status.Commit.State = api.CommitOK
					case "confirming":
						replica.set(read, nodes)
					case "unreadable":
						replica.set(read, reply(403, ""))
					case "unlisting":
						replica.set("GET /nodes", reply(503, ""))
					case "foreign":
						status.ClusterID = "c2"
					case "nameless":
						status.ClusterID = ""
					}
				}
				replica.set(readStatus, okJSON(status))
				addrs = append(addrs, cmp.Or(others[kind], replica.URL))
			}
			r := (&run{}).do(t, "--addr", strings.Join(addrs, ","), "enroll", "--all", "--state-file", s.stateFile)
			out := r.stderr.String()
			if r.code != c.code || !strings.Contains(out, c.says) || (out == "") != (c.says == "") ||
				strings.Contains(r.stdout.String(), "added [r1 r2],") != (c.stranded == helped) {
				t.Errorf("%s: exit code %d\n%s%s", c.given, r.code, &r.stdout, out)
			}
			s.wantAddresses(c.listed)
			stranded.wantAddresses(c.stranded)
		})
	}
}

// Two nsqds of one machine may use the same source port towards different replicas.
func TestTimerTellsAStrandedNsqdFromItsNeighbor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, neighbor := newEnrollSite(t, "name"), newEnrollSite(t, "name")
		s.register(s.nsqd.host(), neighbor.nsqd.host())
		s.replica.set("GET /nodes?consistency=linearizable", reply(503, ""))
		s.replica.set("GET /cluster/nsqds", ok(`{"nsqds":[{"broadcast_address":"127.0.0.1","tcp_port":4150,`+
			`"http_port":`+strings.TrimPrefix(neighbor.nsqd.host(), "127.0.0.1:")+
			`,"sessions":[{"replica":"r2","hostname":"n1","remote_address":"n1:1"}]}]}`))
		s.enroll()
		s.wantAddresses("name r2 r3")
		neighbor.wantAddresses("name")
	})
}

func TestTimerReportsAStrandedNsqdThatFails(t *testing.T) {
	for _, method := range []string{"GET", "PUT"} {
		inBubble(t, func(t *testing.T) {
			s := newEnrollSite(t, "name")
			s.replica.set("GET /nodes?consistency=linearizable", reply(503, ""))
			s.replica.set("GET /cluster/nsqds", reply(503, ""))
			s.nsqd.set(method+" /config/nsqlookupd_tcp_addresses", reply(500, ""))
			if r := s.enroll(); r.stdout.String() != "" || !strings.Contains(r.stderr.String(), "returned 500") {
				t.Errorf("%s: %s%s", method, &r.stdout, &r.stderr)
			}
			s.wantAddresses("name")
		})
	}
}

// An interrupted probe says nothing about the lookupd.
func TestInterruptedEnrollDoesNotWarn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s, r := newEnrollSite(t, "10.9.9.9:4160"), &run{ctx: ctx}
		r.do(t, "--addr", s.replica.URL, "enroll", "--all")
		if r.code == 0 || strings.Contains(r.stderr.String(), "warn") {
			t.Errorf("exit code %d, %s", r.code, &r.stderr)
		}
		s.wantAddresses("10.9.9.9:4160")
	})
}

func TestEnrollDropsAStoppedLookupdQuietly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newEnrollSite(t, "10.0.0.1:4160")
		if out := lookupctl(t, s.replica, "enroll", "--all").stderr.String(); out != "" {
			t.Error(out)
		}
		s.wantAddresses("r1 r2 r3")
	})
}

// The state file may be on the disk that has failed.
func TestTimerHelpsAStrandedNsqdWithoutItsStateFile(t *testing.T) {
	s, stranded := newEnrollSite(t, "name"), newEnrollSite(t, "name")
	stranded.replica.set("GET /nodes?consistency=linearizable", reply(503, ""))
	addrs := stranded.replica.URL + "," + s.replica.URL
	r := (&run{}).do(t, "--addr", addrs, "enroll", "--all", "--state-file", writeFile(t, "[topics]\n"))
	if r.code != 1 || !strings.Contains(r.stdout.String(), "added [r2 r3]") {
		t.Errorf("exit code %d, %s%s", r.code, &r.stdout, &r.stderr)
	}
	s.wantAddresses("name")
	stranded.wantAddresses("name r2 r3")
}

// A script that finds a result on standard output takes the run for at least a partial success.
func TestTimerPrintsJSONUnlessEverythingFails(t *testing.T) {
	s := newEnrollSite(t, "r1")
	args := []string{"-o", "json", "enroll", "--all", "--state-file", s.stateFile}
	for range 2 { // The second run has nothing to change.
		r := lookupctl(t, s.replica, args...)
		if r.code != 0 || !strings.Contains(r.stdout.String(), `"flags":["-lookupd-tcp-address=r1`) {
			t.Errorf("exit code %d: %s%s", r.code, &r.stdout, &r.stderr)
		}
	}
	s.nsqd.set("GET /info", reply(http.StatusInternalServerError, ""))
	s.setMembers("c1", "r1", "r4")
	if r := lookupctl(t, s.replica, args...); r.code != 1 || r.stdout.String() != "" {
		t.Errorf("without the nsqd: exit code %d: %s", r.code, &r.stdout)
	}
}
