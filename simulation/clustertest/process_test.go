package clustertest

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// A standalone replica's first response is a success, both on a new data path and after a restart.
// The Raft timeout is longer than the daemon delays its first clients, so the replica must not wait
// for an election timeout.
func TestStandaloneServesItsFirstRequest(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1", "-raft-timeout=10s")
		for range 2 {
			w.launch(r)
			_, err := r.Topics()
			w.Must(err)
			w.stop(r)
		}
	})
}

// checkFailedExit is like awaitExit, and also checks that the error is one line and that the daemon
// has closed its sockets.
func (w *world) checkFailedExit(r replica, parts ...string) {
	if err := w.awaitExit(r, parts...); strings.Contains(err.Error(), "\n") {
		w.Errorf("the error has more than one line: %q", err)
	}
	if open := r.OpenSockets(); open > 0 {
		w.Errorf("%s has left %d sockets open after %v", r, open, r.Err())
	}
}

// A cluster member fails at each step of its start in turn, while its peer keeps calling it. The
// daemon must report only the cause, and must release the ports and the data path.
func TestDaemonExitsAfterEachStartFailure(t *testing.T) {
	simulate(t, func(w *world) {
		first := w.startOne()
		// The default data path is replaced by a copy after each failure, which would hide a leaked lock.
		second := w.AddReplica("r2", "-join=r1:4163", "-reader", "-cluster-tls=off", "-data-path="+w.TempDir())
		w.start(second)
		w.Await("r2 is a member", cluster{first, second}.Healthy)
		w.stop(second)
		surveying, stopSurveying := context.WithCancel(w.Context())
		defer stopSurveying()
		w.Go(func(context.Context) {
			await.Tick(surveying, 2*time.Millisecond, func(time.Duration) { _, _ = first.Status() })
		})

		w.listen(second.Machine, 5000)
		takenUDP, err := second.Machine.Host().ListenPacket("udp", ":5001")
		w.Must(err)
		defer takenUDP.Close()
		garbage := filepath.Join(w.TempDir(), "garbage")
		w.write(garbage, "{garbage")
		for _, step := range []struct{ flag, cause string }{
			{"-auth-file=" + garbage, garbage},
			{"-tcp-address=:5000", "-tcp-address"},
			{"-http-address=:5000", "-http-address"},
			{"-cluster-address=:5000", "-cluster-address"},
			{"-data-path=" + garbage, garbage},
			{"-gossip-key-file=" + garbage, garbage},
			{"-gossip-address=:5001", "-gossip-address"},
		} {
			w.Must(second.Start(step.flag))
			w.checkFailedExit(second, step.cause)
		}
		w.start(second)
		stopSurveying()
		w.stop(second, first)
	})
}

// If the replica fails, the daemon exits with its error. Here the log contains a kind of change
// that only a newer version knows.
func TestReplicaThatFails(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.stop(r)
		store, err := raftboltdb.NewBoltStore(filepath.Join(r.DataPath(), "raft.db"))
		w.Must(err)
		last, err := store.LastIndex()
		w.Must(err)
		var entry raft.Log
		w.Must(store.GetLog(last, &entry))
		entry.Index++
		entry.Type = raft.LogCommand
		entry.Extensions = nil // The checksum is optional, and this one belongs to the previous entry.
		entry.Data = fsm.EncodeCommands(fsm.Change{Kind: 99})
		w.Must(store.StoreLog(&entry))
		w.Must(store.Close())
		w.launch(r)
		w.checkFailedExit(r, "newer version", "upgrade")
	})
}

// Clients that stay silent, or stop in the middle of a request, must not block a shutdown.
func TestStopWithSilentClients(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		for _, text := range []string{"", nsqdconn.Magic, nsqdconn.Magic + "IDENTIFY\n\x00\x00\x01\x00{"} {
			w.Must(w.dial(w.Operator, r.TCPAddress()).Send(text))
		}
		s := w.connect(r, 1, "REGISTER topic")
		for _, text := range []string{
			"",
			"GET /lookup?topic=t HTTP/1.1\r\nHost: h\r\n",
			"POST /topic/create?topic=t HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\n",
		} {
			w.Must(w.dial(w.Operator, r.HTTPAddress()).Send(text))
		}
		time.Sleep(time.Millisecond) // Let the requests arrive.
		start := time.Now()
		w.stop(r)
		if took := time.Since(start); took > 10*time.Second {
			w.Errorf("stopping took %s", took)
		}
		if !s.Disconnected() || r.OpenSockets() > 0 {
			w.Errorf("the daemon has not closed all its connections")
		}
	})
}

// A daemon keeps its addresses when its replica joins, leaves, and joins again. With port 0, a
// listener that was simply opened again would get another port.
func TestJoinAndLeaveInOneProcess(t *testing.T) {
	simulate(t, func(w *world) {
		first := w.startOne()
		second := w.startSingle("r2",
			"-tcp-address=:0", "-http-address=:0", "-cluster-address=:0", "-gossip-address=:0")
		w.connect(first, 1, "REGISTER topic")
		before := w.status(second).Addresses
		for range 2 {
			w.Must(join(second, first.GossipAddress()))
			w.awaitStatus(second, "it is a voter", func(s api.Status) bool { return s.Role == api.RoleVoter })
			w.awaitReady(second)
			w.awaitListed(cluster{second}, "topic", 1, true)
			w.Must(second.Post("/cluster/leave"))
			// Wait for the restart, because until then the ports may close at any moment.
			w.awaitWaitingFor(second, "has left its cluster")
			w.checkResponse(second, "GET /readyz", http.StatusServiceUnavailable)
			// The replica must close the connection, so that the nsqd goes elsewhere.
			if closed, err := w.dial(w.Operator, before.TCP).WaitClosed(simulation.Patience); !closed {
				w.Errorf("an nsqd's connection is not closed: %v", err)
			}
		}
		if got := w.status(second).Addresses; got != before {
			w.Errorf("addresses %+v, were %+v", got, before)
		}
		w.checkResponse(first, "POST /cluster/leave", http.StatusConflict, `"message":"LEAVE_REFUSED","reason":"`)
		w.checkResponse(first, "POST /cluster/remove?name=nobody", http.StatusNotFound)
		w.checkResponse(first, "POST /cluster/join?address=r2:1", http.StatusConflict)
		w.stop(second, first)
	})
}

// checkResponse sends a request such as "GET /ping", and checks the status and that the body contains all parts.
func (w *world) checkResponse(r replica, request string, code int, parts ...string) {
	method, target, _ := strings.Cut(request, " ")
	response, err := r.Do(w.Context(), method, target, nil)
	w.Must(err)
	if response.Code != code || !containsAll(string(response.Body), parts...) {
		w.Errorf("%s at %s: %d %s, want %d with %q", request, r, response.Code, response.Body, code, parts)
	}
}
