package rpc

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// A follower closes the leader's Raft connection when it retires a key, so it must not be told to
// do so while the leader is still dialing the replacement.
func TestKeysWaitForTheNewRaftConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, table, own, theirs := simnet.New(1), peers.NewTable(), new(keys.Store), new(keys.Store)
		leader := startPort(t, n.Add("a", "10.0.0.1"), port.Peer{ID: "a", Cluster: "c"}, table, own)
		follower := startPort(t, n.Add("b", "10.0.0.2"), port.Peer{ID: "b", Cluster: "c"}, peers.NewTable(), theirs)
		table.AddAddress("b", "10.0.0.2:4162")
		leader.Serve(port.Handlers{IsServer: func(string) bool { return true }})
		arrivals := make(chan string, 3)
		follower.Serve(port.Handlers{
			Raft: func(net.Conn, port.Peer) { arrivals <- "raft" },
			Call: func(c net.Conn, _ port.Peer) {
				if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
					arrivals <- "keys"
					io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
				}
			},
		})
		set := func(s *keys.Store, k keys.Keys) { s.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }) }
		k := keys.First("c")
		set(own, k)
		set(theirs, k)
		if _, err := leader.Dial(t.Context(), port.KindRaft, "b"); err != nil {
			t.Fatal(err)
		}
		<-arrivals
		for k = k.Rotated(); k.Rotating(); k, _ = k.Next() {
			set(own, k)
			set(theirs, k)
		}

		n.SetNormal(simnet.Link{Delay: time.Second}) // Only the replacement is slow.
		set(own, k)
		synctest.Wait()
		n.SetNormal(simnet.Link{})
		client := NewClient(leader, table)
		defer client.Close()
		if _, err := client.GiveKeys(t.Context(), "b", k); err != nil {
			t.Fatal(err)
		}
		if first := <-arrivals; first != "raft" {
			t.Error("the keys arrived before the new Raft connection")
		}
	})
}
