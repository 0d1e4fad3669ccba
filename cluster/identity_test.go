package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A replica ends if it cannot store that its log has entries, because the next start would take a lost log for a new
// one.
func TestFirstEntryIsWrittenDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		if identityOf(t, r.data.Dir).Phase != storage.Member {
			t.Error("it is not written down")
		}
		if err := r.data.Update(func(me *storage.Identity) { me.Phase = storage.Admitted }); err != nil {
			t.Fatal(err)
		}
		blocked(t, r.data.Dir, storage.IdentityFile)
		r.dispatcher.started()
		select {
		case err := <-r.Failed():
			if !errors.Is(err, ErrData) {
				t.Errorf("it ends with %v", err)
			}
		default:
			t.Error("it goes on")
		}
	})
}

// When a replica joins a cluster, the book of the other replicas is saved.
func TestBookIsKeptByJoining(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := formingReplica(t)
		r.peers.LearnGossip(gossipedAs("a", 1, 1))
		if err := r.membership.BecomeMember("c", storage.Admitted); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "saved", func() error {
			if b, err := peers.LoadTable(r.data, "c", peers.TableConfig{}); err != nil || b.Get("a").Name != "n-a" {
				return fmt.Errorf("error %w, %+v", err, b.All())
			}
			return nil
		})
	})
}

// Raft writes its votes through the vote store, in which no crash has that effect: see package storage.
func TestRaftVotesInOneValue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		r := openReady(t, configAt(t, dir))
		id := r.ID()
		mustClose(t, r)
		s, closeStores := storesOf(t, dir)
		defer closeStores()
		term, err := s.Stable.GetUint64([]byte("CurrentTerm"))
		votedIn, err2 := s.Stable.GetUint64([]byte("LastVoteTerm"))
		votedFor, err3 := s.Stable.Get([]byte("LastVoteCand"))
		if err := errors.Join(err, err2, err3); err != nil || term == 0 || votedIn != term || string(votedFor) != id {
			t.Errorf("vote of term %d for %q, want term %d for %q (error %v)", votedIn, votedFor, term, id, err)
		}
	})
}
