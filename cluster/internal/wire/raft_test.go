package wire

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/testkit/raftleader"
)

// tcpStream is a raft.StreamLayer without greetings, whose addresses are host:port.
type tcpStream struct{ net.Listener }

// Dial implements raft.StreamLayer.
func (tcpStream) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(a), timeout)
}

func listenTCP(t *testing.T) tcpStream {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return tcpStream{l}
}

// libraryTransport returns the transport of hashicorp/raft without Transport around it.
func libraryTransport(s raft.StreamLayer) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  s,
		MaxPool: 4,
		Timeout: TransportTimeout,
		Logger:  hclog.NewNullLogger(),
	})
}

// scripted returns a Transport and the address of a follower. The follower gives the answers to one
// request after another, and the last one to all further requests.
func scripted(t *testing.T, answers ...func(raft.RPC)) (*Transport, raft.ServerAddress) {
	t.Helper()
	follower := libraryTransport(listenTCP(t))
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ; n++ {
			select {
			case rpc := <-follower.Consumer():
				answers[min(n, len(answers)-1)](rpc)
			case <-ctx.Done():
				return
			}
		}
	})
	// a loaded machine is slow with large entries
	client := newTransport(listenTCP(t), hclog.NewNullLogger(), time.Minute)
	t.Cleanup(func() {
		stop()
		wg.Wait()
		closeTransport(client, client.NetworkTransport)
		closeTransport(follower, follower)
	})
	return client, follower.LocalAddr()
}

func closeTransport(t raft.WithClose, network *raft.NetworkTransport) {
	_ = t.Close()
	network.CloseStreams()
}

// success returns an answer to an AppendEntries.
func success(ok, noBackoff bool) func(raft.RPC) {
	return func(rpc raft.RPC) {
		term := rpc.Command.(*raft.AppendEntriesRequest).Term
		rpc.Respond(&raft.AppendEntriesResponse{Term: term, Success: ok, NoRetryBackoff: noBackoff}, nil)
	}
}

// leadingID is the id of the server that leadingRaft returns.
const leadingID = "node"

// leadingRaft returns the leader of a cluster that has no other server. Transport asks it which calls to hold.
func leadingRaft(t *testing.T) *raft.Raft { return raftleader.Start(t, leadingID) }
