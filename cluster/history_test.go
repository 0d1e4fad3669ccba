package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// If the copy was made after the last start, only its log shows that it is older.
func TestOlderCopyOfTheSameLifeIsRefused(t *testing.T) {
	for _, role := range []string{"follower", "leader"} {
		runInBubble(t, role, func(t *testing.T) {
			c := newTestCluster(t, 3, nil)
			i := 2
			for n, r := range c.replicas {
				if r.leadership.Term().Own == (role == "leader") {
					i = n
				}
			}
			c.checkSameState()
			old := c.copyPath(i)
			change(t, c.leader(), fsm.CreateTopic("acknowledged"))
			c.checkSameState()
			others := 0
			for _, r := range c.running() {
				if known := r.peers.Get(c.replicas[i].ID()); known.Acked > 0 {
					others++
				}
			}
			if others == 0 {
				t.Fatal("no other replica knows what it has acknowledged")
			}
			c.stop(i)
			c.replaceData(i, old)
			c.checkRefused(i, "ends at entry", "has acknowledged entry")
			if _, ok := c.leader().registry.State().Lookup("acknowledged"); !ok {
				t.Error("an acknowledged change is lost")
			}
		})
	}
}

// The only other replica was down when the change was acknowledged, but knows the later start. It neither votes for the
// copy nor accepts its vote.
func TestWitnessOfALaterLifeRefusesTheCopy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		c.stop(1)
		old := c.copyPath(1)
		back := c.start(1)
		c.ready()
		c.awaitKnownStart(back, c.replicas[0], c.replicas[2])
		c.stop(2)
		change(t, c.leader(), fsm.CreateTopic("acknowledged"))
		c.checkSameState()
		c.stop(0)
		c.stop(1)
		c.replaceData(1, old)
		r2 := c.start(2)
		c.checkRefused(1, "does not descend from") // it counts the same start, of another nonce
		if r2.leadership.Term().Own {
			t.Error("the copy has voted")
		}
	})
}

// If a copy of a running replica's data path is started elsewhere, the copy ends and the running replica stays.
func TestCopyOfALiveReplicaGoes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		live := c.replicas[1]
		c.awaitKnownStart(live, c.replicas[0], c.replicas[2])
		c.checkEndsRefused(1, c.copyPath(1), "is already running", "never copy a data path")
		c.alter = func(_ int, cfg *Config) { cfg.ClusterAdvertise = live.port.Addr().String() }
		c.checkEndsRefused(1, c.copyPath(1), "is already running") // also when it says that it is where the live one is
		change(t, live, fsm.CreateTopic("afterwards"))
		c.checkSameState()
		select {
		case err := <-live.Failed():
			t.Errorf("the live one ended: %v", err)
		default:
		}
		if known := c.replicas[0].peers.Get(live.ID()); known.Start != live.self.start.starts.NewestStart() {
			t.Error("the copy is taken for the live one")
		}
	})
}

// If two copies of a data path start at the same time, one of them stays at most.
func TestTwoCopiesAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		c.stop(1)
		paths := []string{c.copyPath(1), c.copyPath(1)}
		ended := make(chan bool, len(paths))
		stop := make(chan struct{})
		for _, dir := range paths {
			go func() {
				r, err := c.tryOpen(1, dir)
				if err != nil {
					ended <- true
					return
				}
				select {
				case <-r.Failed():
					ended <- true
				case <-stop:
					ended <- false
				}
				_ = r.Close()
			}()
		}
		select {
		case <-ended:
		case <-time.After(eventually.Soon):
			t.Error("both copies live")
		}
		close(stop)
		<-ended
		change(t, c.leader(), fsm.CreateTopic("afterwards"))
	})
}

// A replica is not refused after a restart, after a crash at any write of a start, or at a new address.
func TestHonestRestartsAreNotRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		for round := range 4 {
			for i := range c.replicas {
				change(t, c.leader(), fsm.CreateTopic("t"+string(rune('a'+round))+string(rune('a'+i))))
				c.stop(i)
				if round == 1 { // it had crashed after counting the start
					d, err := storage.OpenDataPath(c.dataPath(i), "r", false)
					if err != nil {
						t.Fatal(err)
					}
					if _, err := d.CountStart(); err != nil {
						t.Fatal(err)
					}
					d.Close()
				}
				if round == 2 { // it had lost the book
					if err := os.Remove(filepath.Join(c.dataPath(i), storage.PeersFile)); err != nil {
						t.Fatal(err)
					}
				}
				c.start(i)
				c.ready()
			}
		}
		c.checkSameState()
		if text := c.log.String(); strings.Contains(text, "rejected a replica's data path") {
			t.Error("an honest restart was refused")
		}
	})
}
