package cluster

import (
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// If only the identity file was restored, it is older than the log. The replica then takes a higher incarnation than
// the registry knows, and loses no registration.
func TestRestoredIdentityFile(t *testing.T) {
	for _, forgotten := range []int{1, 2, 4} {
		runInBubble(t, fmt.Sprint(forgotten), func(t *testing.T) {
			cfg := testConfig(t)
			mustClose(t, openReady(t, cfg))
			old, known := identityOf(t, cfg.DataPath), uint64(0)
			for life := range forgotten {
				r := openReady(t, cfg)
				for n := range 20 {
					register(t, session(t, r, life), fmt.Sprintf("topic-%d", n), "")
				}
				known = r.Status(t.Context()).Incarnation
				mustClose(t, r)
			}
			writeIdentity(t, cfg.DataPath, old)
			checkOlderIdentity(t, open(t, cfg), known)
		})
	}
}

func checkOlderIdentity(t *testing.T, r *Replica, known uint64) {
	early := session(t, r, 7) // The replica does not know yet that its incarnation is stale.
	register(t, early, "topic-0", "channel")
	done := make(chan struct{})
	go func() { // Status must be safe while the incarnation changes.
		defer close(done)
		for range 200 {
			_ = r.Status(t.Context())
		}
	}()
	waitReady(t, r)
	<-done
	register(t, early, "topic-1", "")
	now := read(t, r)
	if !lists(now, "topic-0", 7) || !lists(now, "topic-1", 7) || !lists(now, "topic-19", 0) {
		t.Errorf("the registry has %s", listings(now))
	}
	got := r.Status(t.Context()).Incarnation
	if kept := identityOf(t, r.data.Dir).Incarnation; got <= known || got != kept {
		t.Errorf("incarnation %d, in the data path %d, the log knows %d", got, kept, known)
	}
	if r.LastUpdate(fsm.SessionKey{Replica: r.ID(), Incarnation: got, Number: early.Number()}).IsZero() {
		t.Error("the session that came early is not found under the new incarnation")
	}
	select {
	case err := <-r.Failed():
		t.Error(err)
	default:
	}
}

// Several batches of the old incarnation may be in flight when the new one begins. Their late rejections are ignored.
func TestLateRejectionsOfAnOlderIncarnation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		awaitApplied(t, r)
		before := r.Status(t.Context()).Incarnation
		for _, known := range []uint64{before - 1, before} {
			if err := r.replaceIncarnation(&fsm.IncarnationError{Known: known}); err != nil {
				t.Errorf("refused: %v", err)
			}
		}
		if got := r.Status(t.Context()).Incarnation; got != before {
			t.Errorf("incarnation %d, want %d", got, before)
		}
		register(t, session(t, r, 1), "topic", "")
		if !lists(read(t, r), "topic", 1) {
			t.Error("not listed")
		}
	})
}

// A replica that has not caught up believes the leader about its incarnation, unless the number is impossible.
func TestIncarnationThatOnlyTheLeaderKnows(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		before := r.data.Identity().Incarnation
		r.ReplaceIncarnation(math.MaxUint64 - 1)
		if got := r.data.Identity().Incarnation; got != before {
			t.Errorf("an impossible report moved the incarnation to %d", got)
		}
		r.ReplaceIncarnation(before + 5)
		if got := r.data.Identity().Incarnation; got <= before+5 {
			t.Errorf("incarnation %d, want more than %d", got, before+5)
		}
	})
}

// If another process uses the same ID, this replica shuts down with a one-line error.
func TestAnotherProcessWithTheSameID(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		other := fsm.Header{Replica: r.ID(), Incarnation: r.Status(t.Context()).Incarnation + 1, First: 1}
		entry := other.AppendEntry(nil, 1, fsm.AppendChange(nil, new(fsm.OpenReplica("r1"))))
		if err := r.raft.Apply(entry, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		register(t, session(t, r, 1), "topic", "")
		select {
		case err := <-r.Failed():
			for _, part := range []string{r.ID(), "stop one of the two", "never copy a data path"} {
				if !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "\n") {
					t.Errorf("error does not say %q on one line: %v", part, err)
				}
			}
		case <-time.After(eventually.Soon):
			t.Fatal("the replica goes on")
		}
		mustClose(t, r)
		eventually.True(t, eventually.Soon, "again", func() error {
			again, err := openListening(t, cfg)
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = again.Close() })
			waitReady(t, again)
			return nil
		})
	})
}

func TestFailedStartReportsItsCauseWhenTheReleaseHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life := newLifecycle()
		life.atRelease(func() error {
			<-t.Context().Done()
			return nil
		})
		cause := errors.New("the start failed")
		if err := life.abort(cause); !errors.Is(err, cause) || !errors.Is(err, errCloseTimeout) {
			t.Errorf("error %v", err)
		}
	})
}

// A replica insists on recording that its log has entries, because the next start could
// otherwise mistake a lost log for a new one.
func TestReplicaWaitsUntilItCanRecordItsFirstEntry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		if identityOf(t, r.data.Dir).Phase != storage.Member {
			t.Error("it is not written down")
		}
		if err := r.data.Update(func(me *storage.Identity) { me.Phase = storage.Admitted }); err != nil {
			t.Fatal(err)
		}
		obstacle := blocked(t, r.data.Dir, storage.IdentityFile)
		time.AfterFunc(5*time.Second, func() { _ = os.Remove(obstacle) })
		r.disk.RecordMembership(t.Context(), r.lifecycle.fail)
		if len(r.Failed()) > 0 || identityOf(t, r.data.Dir).Phase != storage.Member {
			t.Error("it has given up")
		}
	})
}

func TestJoiningSavesThePeerTable(t *testing.T) {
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

func gossipedAs(id string, incarnation uint64, port int) gossip.Member {
	return gossip.Member{Meta: gossip.Meta{
		ID:          id,
		Name:        "n-" + id,
		Incarnation: incarnation,
		ClusterHost: "10.0.0.1",
		ClusterPort: port,
	},
		Gossip: "10.0.0.1:4163"}
}

// The peer table is saved periodically, and when the replica closes.
func TestAcknowledgedIndexesArePersisted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		cluster := r.data.Cluster()
		kept := func() uint64 {
			b, err := peers.LoadTable(r.data, cluster, peers.TableConfig{})
			if err != nil {
				t.Error(err)
			}
			return b.Get("a").Acked
		}
		r.peers.SetAcked("a", 12)
		eventually.True(t, eventually.Soon, "it is written", func() error {
			if got := kept(); got != 12 {
				return fmt.Errorf("%d is", got)
			}
			return nil
		})
		r.peers.SetAcked("a", 13)
		mustClose(t, r)
		if got := kept(); got != 13 {
			t.Errorf("%d was written at the end", got)
		}
	})
}
