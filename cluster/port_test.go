package cluster

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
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
		if r.raft.CurrentTerm() != term || r.raft.LastIndex() != last || !r.terms.Term().Own {
			t.Errorf("term %d, was %d; %d entries, were %d; leads: %v",
				r.raft.CurrentTerm(), term, r.raft.LastIndex(), last, r.terms.Term().Own)
		}
		beat := &raft.AppendEntriesRequest{RPCHeader: plainraft.HeaderOf("leader"), Term: 100}
		if err := appendAs(t, r, port.Peer{ID: "leader", Cluster: mine.Cluster}, mine.ID, beat); err != nil ||
			r.raft.CurrentTerm() < 100 {
			t.Errorf("from its own cluster: error %v, term %d", err, r.raft.CurrentTerm())
		}
	})
}

// A replica without a cluster has no keys to check, but must still explain itself to the cluster that it
// tries to join.
func TestReplicaWithoutClusterKeepsItsClientsPrivate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.BootstrapExpect = 3
		cfg.Clients.Describe = func(s *diag.Report) {
			s.AuthChecksum = "private"
			s.Unauthorized = []diag.UnauthorizedClient{{Address: "private"}}
			s.ClientTLS.Plain = []api.PlainClient{{Address: "private"}}
			s.Deleted, s.DeletedChannels = []diag.Deleted{{Topic: "private"}}, []diag.Deleted{{Topic: "private"}}
			s.ExpiringNetworks, s.ExpiringCredentials = []string{"private"}, []string{"private"}
		}
		r := open(t, cfg)

		cfg = testConfig(t)
		cfg.Name, cfg.BootstrapExpect = "r2", 3
		other := open(t, cfg)
		r.detector.Table.AddAddress(other.data.ID, other.port.Addr().String())
		if r.detector.Probe(t.Context(), other.data.ID); len(r.detector.About([]string{other.data.ID})) == 0 {
			t.Fatal("the replica has no report of the other one")
		}

		table := peers.NewTable()
		table.AddAddress(r.data.ID, r.port.Addr().String())
		client := rpc.NewClient(openPort(t, fixedPeer{ID: "caller"}, r.keys, table), table)
		defer client.Close()
		body, err := client.Get(t.Context(), r.data.ID, rpc.StatsPath+"?about="+other.data.ID)
		if text := string(body); err != nil || strings.Contains(text, "private") ||
			strings.Contains(text, other.data.ID) || !strings.Contains(text, "data_path") {
			t.Errorf("got %s, error %v; want its own report, without the clients", body, err)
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
	var response raft.AppendEntriesResponse
	return sender.AppendOnce(raft.ServerID(target), raft.ServerAddress(target), request, &response)
}
