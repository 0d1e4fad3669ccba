package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func helloOfCopy(id string, nonce uint32) peers.Hello {
	return peers.Hello{
		Replica: peers.Replica{ID: id},
		Starts:  storage.Starts{Count: 1, Nonces: []uint32{nonce}},
		Address: fmt.Sprint("copy", nonce),
	}
}

// A node in gossip with this replica's ID is a copy only if a handshake finds another process with that ID.
func TestFindCopies(t *testing.T) {
	r := newReplica(t, nil, own)
	lookalike, _ := startGossip(t, "127.0.0.1:0", gossip.Callbacks{Describe: r.Meta, Learn: func(gossip.Member) {}})
	r.Gossip.AddSeeds(lookalike.Address)
	go func() { _ = r.Gossip.KeepJoining(t.Context(), nil) }()
	eventually.True(t, eventually.Soon, "gossip finds the node", func() error {
		if len(r.Gossip.Lookalikes()) == 0 {
			return errors.New("it has not")
		}
		return nil
	})
	for _, c := range []struct {
		name  string
		hello peers.Hello
		want  bool
	}{
		{"another replica", helloOfCopy("another", 1), false},
		{"this process", peers.Hello{Replica: peers.Replica{ID: r.Data.ID}}, false},
		{"another process", helloOfCopy(r.Data.ID, 1), true},
	} {
		r.Port = scriptedPort{hello: c.hello}
		if r.findCopies(t.Context()); (r.Copied() != "") != c.want {
			t.Errorf("%s: %q", c.name, r.Copied())
		}
	}
	if _, err := r.Join(t.Context(), lookalike.Address, ""); err == nil || !strings.Contains(err.Error(), r.Copied()) {
		t.Errorf("a copy was told to join: %v", err)
	}
	member := newReplica(t, nil, own, "z")
	if member.NoteCopy(helloOfCopy(member.Data.ID, 1)); member.Copied() != "" {
		t.Error("a copy blocks a replica whose peers reject it")
	}
}

// The advice includes the data path, and ends with a command that must not be cut.
func TestAdviceForCopiesFitsInAReport(t *testing.T) {
	data, err := storage.OpenDataPath(t.TempDir(), "me", false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(data.Close)
	// The advice is longest for a replica that has a cluster.
	if err := data.Enter(storage.Admitted, func(me *storage.Identity) { me.Cluster = "mine" }); err != nil {
		t.Fatal(err)
	}
	data.Dir = "/var/lib/raftlookupd" // The packages' data path. Nothing is written from here on.
	advice := (&Membership{Config: Config{Data: data}}).copyCure()

	var reported diag.Conditions
	reported.Set(diag.Condition{Kind: diag.NoCluster, Do: advice})
	if got := reported.Active()[0].Do; got != advice {
		t.Errorf("a report cuts the advice of %d bytes to %q", len(advice), got)
	}
}

// When the list is full, the copies on it stay listed for as long as they are met.
func TestCopiesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c copies
		for nonce := range uint32(maxCopies + 1) {
			c.add(helloOfCopy("me", nonce))
		}
		time.Sleep(copyReported)
		if got := c.addresses(); len(got) != maxCopies {
			t.Errorf("listed %v, want %d", got, maxCopies)
		}
		c.add(helloOfCopy("me", 3))
		time.Sleep(time.Nanosecond)
		if got := c.addresses(); !slices.Equal(got, []string{"copy3"}) {
			t.Errorf("listed %v, want the one that was met again", got)
		}
	})
}
