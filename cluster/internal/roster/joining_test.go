package roster

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/output"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
)

// admissionOf returns the leader's response to a replica that asks why it has not been added.
func (l *leading) admissionOf(t *testing.T, id string) rpc.AdmissionResponse {
	t.Helper()
	w := httptest.NewRecorder()
	l.ServeAdmission(w, httptest.NewRequest("GET", rpc.AdmissionPath+"?id="+id, nil))
	var a rpc.AdmissionResponse
	if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil {
		t.Fatal(err)
	}
	return a
}

// saying returns a setup in which the new replica's gossip metadata is altered.
func saying(alter func(*gossip.Member)) func(*testing.T, *leading) {
	return func(t *testing.T, l *leading) {
		l.Newcomer(t, "new")
		m := l.Member("new", "new")
		alter(&m)
		l.Members.Put(m)
	}
}

// The leader adds a new replica that responds, and tells any other why it was not added.
func TestNewReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		arrives           func(t *testing.T, l *leading) // arrives adds the replica "new".
		added             bool
		rejected, delayed string
	}{
		"one that answers": {
			arrives: func(t *testing.T, l *leading) { l.Newcomer(t, "new") },
			added:   true,
			delayed: "the leader cannot connect to its cluster port",
		},
		"one that is silent": {
			arrives: func(t *testing.T, l *leading) {
				l.Newcomer(t, "new")
				l.Cuts("new")
			},
			delayed: "it does not respond on its cluster port",
		},
		"of another cluster": {
			arrives:  saying(func(m *gossip.Member) { m.Cluster = "theirs" }),
			rejected: "leads to the wrong one, or merge the clusters",
		},
		"of the cluster that this one is to join": {
			arrives: func(t *testing.T, l *leading) {
				saying(func(m *gossip.Member) { m.Cluster = "theirs" })(t, l)
				l.Membership = joinAdvice("lookupctl join")
			},
			rejected: "this replica is waiting: lookupctl join",
		},
		"a copy of another's data path": {
			arrives: func(t *testing.T, l *leading) {
				saying(func(m *gossip.Member) { m.Start, m.Nonce = 3, 7 })(t, l)
				l.Peers.Update("new", func(known *peers.Record) {
					known.Rejected = []storage.Start{{Number: 3, Nonce: 7}}
				})
			},
			rejected: "data path",
		},
		"one whose start gossip does not tell": {
			arrives: func(t *testing.T, l *leading) {
				saying(func(m *gossip.Member) { m.Start, m.Nonce = 0, 0 })(t, l)
				l.Peers.Update("new", func(known *peers.Record) {
					known.Start = storage.Start{Number: 5, Nonce: 7}
				})
			},
			added:   true,
			delayed: "cannot connect",
		},
		"one that gets no keys": {
			arrives: func(t *testing.T, l *leading) {
				l.hasKeys(t)
				l.Newcomer(t, "new")
			},
			delayed: "it has not accepted the cluster's keys",
		},
		"while the leader's data path has a copy": {
			arrives: func(t *testing.T, l *leading) {
				l.Newcomer(t, "new")
				l.Membership = copied{}
			},
			delayed: "copied",
		},
		"too old": {
			arrives: func(t *testing.T, l *leading) {
				l.Raft.Apply(fsm.EncodeCommands(fsm.RaiseFormat(fsm.MaxFormat)), time.Minute)
				synctest.Wait()
				saying(func(m *gossip.Member) { m.Format = fsm.MaxFormat - 1 })(t, l)
			},
			rejected: "but the cluster uses format",
		},
		"with the name of another": {
			arrives:  func(t *testing.T, l *leading) { l.Adds("new", "z", nil) },
			rejected: "the name z is taken: replica z… is alive",
		},
		"with the name of one that may be paused": {
			arrives: func(t *testing.T, l *leading) {
				l.Cuts("z")
				l.Adds("new", "z", nil)
			},
			delayed: "replica z… has the same name and is not responding",
		},
		"one that has just left": {arrives: func(t *testing.T, l *leading) {
			l.Newcomer(t, "new")
			l.Leaving.Store("new", uint64(1))
		}},
		"one that has left and started again": {
			arrives: func(t *testing.T, l *leading) {
				l.Newcomer(t, "new")
				l.Leaving.Store("new", uint64(0))
			},
			added:   true,
			delayed: "cannot connect",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				c.arrives(t, l)
				// Check the result between two rounds of reconciliation.
				leadertest.During(t, l.reconcileMembers, func() { time.Sleep(2*time.Second + AdmissionPeriod/2) })
				_, added := l.Servers.All()["new"]
				a := l.admissionOf(t, "new")
				if added != c.added || !strings.Contains(a.Rejected, c.rejected) ||
					(a.Rejected == "") != (c.rejected == "") ||
					!strings.Contains(a.Delayed, c.delayed) || (a.Delayed == "") != (c.delayed == "") ||
					a.Leader != "me" {
					t.Errorf("added %v, %+v; want %v, refused %q, delayed %q", added, a, c.added, c.rejected, c.delayed)
				}
			})
		})
	}
}

// A new replica replaces a dead one of the same name once that has been dead for a while.
func TestNewReplicaReplacesADeadOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.Kills(t, "z")
		l.Newcomer(t, "new")
		waits := l.ReconcileMember(t.Context(), l.Member("new", "z"))
		if all := fmt.Sprint(l.Servers.OtherServers()); all != "[new y]" || waits != (Admission{}) {
			t.Errorf("servers %s, %+v", all, waits)
		}
	})
}

// A replica that could not be added keeps waiting, and does not count against the limit on new
// replicas.
func TestNewReplicaWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.Newcomer(t, "new")
		l.Cuts("y")
		l.Cuts("z")
		if waits := l.ReconcileMember(t.Context(), l.Member("new", "new")); waits.Delayed == "" ||
			len(l.newcomers.added) > 0 {
			t.Errorf("%+v, added %v", waits, l.newcomers.added)
		}
	})
}

// The leader adds replicas only as fast as they catch up. One that dies before it catches up is
// removed to make room.
func TestNewReplicasThatDoNotCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		leadertest.During(t, l.reconcileMembers, func() {
			for i := range maxNewcomers + 1 {
				l.Adds(fmt.Sprint(i), fmt.Sprint(i), nil) // They respond, but get no entries.
			}
			time.Sleep(time.Second)
			if n := len(l.Servers.OtherServers()); n != maxNewcomers {
				t.Errorf("%d are added, want %d", n, maxNewcomers)
			}
			dead := l.Servers.OtherServers()[0]
			l.Kills(t, dead)
			for _, id := range l.Servers.OtherServers()[1:3] {
				l.Peers.SetAcked(id, l.Applied.Load())
			}
			time.Sleep(time.Second)
			if n := len(l.Servers.OtherServers()); n != maxNewcomers+1 {
				t.Errorf("%d replicas were added after some had caught up", n)
			}
			before := l.Applied.Load()
			time.Sleep(newcomerTime)
			if changes := l.Applied.Load() - before; changes != 1 {
				t.Errorf("got %d configuration changes, want 1 for the dead server", changes)
			}
			if servers := l.Servers.All(); len(servers) != maxNewcomers+1 || servers[dead].ID != "" {
				t.Errorf("%s is dead: servers %v", dead, servers)
			}
		})
	})
}

// A new replica that was removed before it caught up no longer holds up others.
func TestRemovedNewcomersMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		for i := range maxNewcomers {
			l.newcomers.add(fmt.Sprint(i), time.Now())
		}
		l.settleNewcomers(t.Context())
		l.addsNonvoter(t, "new")
	})
}

// stranger implements port.Local for a replica without a cluster.
type stranger string

func (s stranger) Self() port.Peer { return port.Peer{ID: string(s)} }

func (s stranger) Hello() peers.Hello { return peers.Hello{Replica: peers.Replica{Name: string(s)}} }

func (stranger) DataRejected(string) {}

// A replica that was added learns whether the leader can connect to its cluster port.
func TestUnreachable(t *testing.T) {
	open := func(id string, table *peers.Table) *port.Port {
		p := port.New(port.Config{
			Listener: ports.Listen(),
			Local:    stranger(id),
			Peers:    table,
			Keys:     new(keys.Store),
			Log:      slog.New(slog.DiscardHandler),
		})
		p.Serve(port.Handlers{})
		t.Cleanup(func() { p.Close(); p.Wait() })
		return p
	}
	l := leads(t)
	l.Dialer = open("me", l.Peers)
	l.Peers.AddAddress("there", open("there", peers.NewTable()).Addr().String())
	l.Peers.AddAddress("gone", "127.0.0.1:1")
	for id, want := range map[string]bool{"there": false, "gone": true} {
		if why := l.unreachable(t.Context(), id); (why != "") != want {
			t.Errorf("%s: %q", id, why)
		}
	}
}

// A new replica that does not support the cluster's current format is not added. The leader logs
// the reason, and gives it to the replica.
func TestReplicaThatLacksTheFormatIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		var log output.Text
		l.Log = log.Logger()
		l.Raft.Apply(fsm.EncodeCommands(fsm.RaiseFormat(fsm.MaxFormat)), time.Minute)
		l.Settle(t)
		l.Newcomer(t, "new")
		l.RestartsWith("new", fsm.MaxFormat-1)
		leadertest.During(t, l.reconcileMembers, func() {
			log.AwaitLine(t, "refused a replica", "id=new", "upgrade it")
		})
		if _, added := l.Servers.All()["new"]; added {
			t.Error("the replica was added")
		}
		if a := l.admissionOf(t, "new"); !strings.Contains(a.Rejected, "upgrade it") {
			t.Errorf("admission = %+v, want advice to upgrade", a)
		}
	})
}
