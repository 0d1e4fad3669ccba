package cluster

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// When a replica accepts a newer start of another one, it closes the connections of the earlier start.
func TestConnectionsOfAFormerLifeEnd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		as := func(l storage.Starts) (*port.Port, net.Conn) {
			p := impersonate(t, r, peerWithStarts{fixedPeer{"other", r.data.Cluster()}, l})
			c, err := p.DialAddress(t.Context(), port.KindJournal, r.ID(), r.port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			return p, c
		}
		first := storage.Starts{}.Next()
		_, former := as(first)
		as(first.Next())
		if err := former.SetReadDeadline(time.Now().Add(eventually.Soon)); err != nil {
			t.Fatal(err)
		}
		if _, err := former.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the former start's connection stays: %v", err)
		}
		p := impersonate(t, r, peerWithStarts{fixedPeer{"other", r.data.Cluster()}, first})
		if c, err := p.DialAddress(t.Context(), port.KindCall, r.ID(), r.port.Addr().String()); err == nil {
			_ = c.Close()
			t.Error("the former start is taken again")
		}
	})
}

// A new start of another replica is on disk before it is accepted, so that a crash cannot lose it.
func TestLifeIsKeptBeforeItIsAccepted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		for l := (storage.Starts{}).Next(); l.Count < 30; l = l.Next() {
			p := impersonate(t, r, peerWithStarts{fixedPeer{"other", r.data.Cluster()}, l})
			c, err := p.DialAddress(t.Context(), port.KindCall, r.ID(), r.port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			kept, err := peers.LoadTable(r.data, r.data.Cluster(), peers.TableConfig{})
			_ = c.Close()
			p.Close()
			if err != nil || kept.Get("other").Start != l.NewestStart() {
				t.Fatalf("start %d was accepted, on disk is %+v, error %v", l.Count, kept.Get("other").Start, err)
			}
		}
	})
}

// peerWithStarts is a replica with the given starts.
type peerWithStarts struct {
	fixedPeer
	starts storage.Starts
}

func (l peerWithStarts) Hello() peers.Hello {
	return peers.Hello{Replica: peers.Replica{Name: "other"}, Starts: l.starts}
}
