package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// overwriteFirst returns a message from the leader of another cluster that replaces the first entry.
func overwriteFirst(from string) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: plainraft.HeaderOf(from),
		Term:      100,
		Entries:   plainraft.EntriesOf(100, 1, 1),
	}
}

// A Raft message from another cluster is never read, because the handshake fails. The same message
// is accepted if the sender belongs to this cluster.
func TestRaftMessagesFromAnotherClusterAreRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		register(t, session(t, r, 1), "topic", "")
		awaitApplied(t, r)
		awaitFormat(t, r)
		term, last, mine := r.raft.CurrentTerm(), r.raft.LastIndex(), r.self.Self()
		for name, as := range map[string]struct {
			from   port.Peer
			target string
			want   string
		}{
			"its member was there":    {port.Peer{ID: "leader", Cluster: "foreign"}, "member", "meant for replica"},
			"its member had that id":  {port.Peer{ID: "leader", Cluster: "foreign"}, mine.ID, "of cluster"},
			"it belongs to none":      {port.Peer{ID: "leader", Cluster: ""}, mine.ID, "belongs to no cluster"},
			"it gives itself this id": {port.Peer{ID: mine.ID, Cluster: "foreign"}, mine.ID, "of cluster"},
		} {
			err := appendAs(t, r, as.from, as.target, overwriteFirst("leader"))
			if err == nil || !strings.Contains(err.Error(), as.want) {
				t.Errorf("%s: error %v, want %q", name, err, as.want)
			}
		}
		if r.raft.CurrentTerm() != term || r.raft.LastIndex() != last || !r.leadership.Term().Own {
			t.Errorf("term %d, was %d; %d entries, were %d; leads: %v",
				r.raft.CurrentTerm(), term, r.raft.LastIndex(), last, r.leadership.Term().Own)
		}
		beat := &raft.AppendEntriesRequest{RPCHeader: plainraft.HeaderOf("leader"), Term: 100}
		if err := appendAs(t, r, port.Peer{ID: "leader", Cluster: mine.Cluster}, mine.ID, beat); err != nil ||
			r.raft.CurrentTerm() < 100 {
			t.Errorf("from its own cluster: error %v, term %d", err, r.raft.CurrentTerm())
		}
	})
}

// appendAs sends an AppendEntries to a replica, over the transport of another replica.
func appendAs(t *testing.T, r *Replica, from port.Peer, target string, request *raft.AppendEntriesRequest) error {
	t.Helper()
	table := peers.NewTable()
	table.AddAddress(target, r.port.Addr().String())
	sender := raftnet.New(raftnet.Config{
		ID:     from.ID,
		Dialer: openPort(t, fixedPeer(from), r.keys, table),
		Peers:  table,
	})
	defer func() { _ = sender.Close() }()
	var answer raft.AppendEntriesResponse
	return sender.AppendOnce(raft.ServerID(target), raft.ServerAddress(target), request, &answer)
}

func TestReplicaWithoutAClusterCannotSendRaftOrBatches(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		blank := testConfig(t)
		joining(&blank)
		for name, r := range map[string]*Replica{
			"of a cluster": openReady(t, testConfig(t)),
			"of none":      open(t, blank),
		} {
			stranger := openPort(t, fixedPeer{ID: "stranger"}, new(keys.Store), peers.NewTable())
			for _, kind := range []byte{port.KindRaft, port.KindJournal} {
				c, err := stranger.DialAddress(t.Context(), kind, r.ID(), r.port.Addr().String())
				if err == nil {
					_ = c.Close()
				}
				if err == nil || !strings.Contains(err.Error(), "belongs to no cluster") {
					t.Errorf("kind %q, by a replica %s: error %v", kind, name, err)
				}
			}
		}
	})
}

func TestPortRejectsOtherTargetsAndClusters(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		a, b := c.replicas[0], c.replicas[1]
		address := a.peers.Addresses(b.ID())[0]
		me := a.self.Self()
		for name, as := range map[string]struct {
			kind   byte
			target string
			from   port.Peer
			want   string
		}{
			"another target":  {port.KindRaft, me.ID, me, "meant for replica"},
			"another cluster": {port.KindRaft, b.ID(), port.Peer{ID: me.ID, Cluster: "other"}, "of cluster"},
			"unknown kind":    {'X', b.ID(), me, "unknown kind"},
		} {
			stranger := openPort(t, fixedPeer(as.from), new(keys.Store), peers.NewTable())
			conn, err := stranger.DialAddress(t.Context(), as.kind, as.target, address)
			if err == nil {
				_ = conn.Close()
			}
			if err == nil || !strings.Contains(err.Error(), as.want) {
				t.Errorf("%s: error %v, want %q", name, err, as.want)
			}
		}
	})
}

// Rejected connections from one replica are logged at most once a minute.
func TestRefusedConnectionsDoNotFillTheLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		said := &output.Text{}
		cfg := testConfig(t)
		cfg.Logger = said.Logger()
		r := openReady(t, cfg)
		stranger := openPort(t, fixedPeer(port.Peer{ID: "stranger", Cluster: "another cluster"}),
			new(keys.Store), peers.NewTable())
		for range 20 {
			if c, err := stranger.DialAddress(t.Context(), port.KindRaft, r.data.ID,
				r.port.Addr().String()); err == nil {
				_ = c.Close()
				t.Fatal("it was let in")
			}
		}
		mustClose(t, r)
		if n := strings.Count(said.String(), "rejected a connection"); n != 1 {
			t.Errorf("%d lines: %s", n, said.String())
		}
	})
}

// A connection from another kind of program is logged with its protocol, at most once a minute.
func TestOtherProtocolsAtTheClusterPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log output.Text
		cfg := testConfig(t)
		cfg.Logger = log.Logger()
		r := openReady(t, cfg)
		h, _ := newHost(t)
		for i := range 50 {
			c, err := h.DialContext(t.Context(), "tcp", r.port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			if i%2 == 0 {
				_, _ = fmt.Fprint(c, "GET / HTTP/1.1\r\n\r\n")
				_ = c.SetReadDeadline(time.Now().Add(eventually.Soon))
				_, _ = c.Read(make([]byte, 1)) // Wait for the rejection.
			} else { // A reset produces an error that includes the client's port.
				_, _ = fmt.Fprint(c, "R")
				_ = c.(host.TCPConn).SetLinger(0)
			}
			_ = c.Close()
		}
		log.AwaitLine(t, "rejected a connection", "an HTTP request")
		if n := strings.Count(log.String(), "cluster port: rejected"); n != 1 {
			t.Errorf("%d lines:\n%s", n, log.String())
		}
	})
}
