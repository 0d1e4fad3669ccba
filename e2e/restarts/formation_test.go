package restarts

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestClusterWaitsToForm starts three replicas one at a time. Until the last one is up, the first
// must log what it is waiting for and must not serve.
func TestClusterWaitsToForm(t *testing.T) {
	t.Parallel()
	c := harness.PrepareCluster(t, 3)
	first := c.Replicas[0]
	first.Launch(t)
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(first.Get("/ping", nil), first.HasLogged("1 of 3 replicas found"))
	})
	check := func() error {
		return errors.Join(first.Unavailable("/readyz", ""), first.Unavailable("/lookup?topic=t", "NOT_READY"))
	}
	harness.Throughout(t, time.Second, check)
	c.Replicas[1].Launch(t)
	harness.Eventually(t, harness.Timeout, func() error { return first.HasLogged("2 of 3 replicas found") })
	harness.Throughout(t, time.Second, check)
	c.Replicas[2].Launch(t)
	c.WaitConverged(t)
}

// TestClusterMoves restarts all replicas at new addresses, keeping their data.
func TestClusterMoves(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	conn := harness.MustConnect(t, c.Follower(t).Lookupd, "nsqd-m", "t1 c1")
	if err := conn.ExpectOK("PING"); err != nil {
		t.Fatal(err)
	}
	c.WaitConverged(t)
	for _, r := range c.Replicas {
		if code := r.Stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("%s: exit code %d", r.Name, code)
		}
	}
	for _, r := range c.Replicas {
		r.AssignAddresses(t, r.Name)
	}
	c.JoinAll([]string{"-replica-grace", "10s", "-isolation-timeout", "5s", "-bootstrap-expect", "3"})
	for _, r := range c.Replicas {
		r.Launch(t)
	}
	c.WaitConverged(t)
	if err := c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("t1", "nsqd-m:4150") }); err != nil {
		t.Error(err)
	}
	for _, r := range c.Replicas {
		if err := hasMembers(c, r.Name, 1); err != nil {
			t.Error(err)
		}
	}
	// The nsqd never reconnects, so its session expires.
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return errors.Join(l.HasProducers("t1"), l.HasNodes()) })
	})
}

// hasMembers checks that every running replica lists exactly want members with the given name.
func hasMembers(c *harness.Cluster, name string, want int) error {
	for _, r := range c.Running() {
		s, err := r.Status()
		if err != nil {
			return err
		}
		n := 0
		for _, m := range s.Members {
			if m.Name == name {
				n++
			}
		}
		if n != want {
			return fmt.Errorf("%s lists %s %d times, want %d", r.Name, name, n, want)
		}
	}
	return nil
}

// logged checks that at least one running replica has logged text.
func logged(c *harness.Cluster, text string) error {
	var errs []error
	for _, r := range c.Running() {
		err := r.HasLogged(text)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// TestClusterRejectsIntruders starts a replica from another cluster, and one that reuses a live
// replica's name. The cluster must admit neither.
func TestClusterRejectsIntruders(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	harness.MustConnect(t, c.Replicas[0].Lookupd, "nsqd-x", "ours c1")
	t.Run("from another cluster", func(t *testing.T) {
		lone := harness.NewReplica(t, "r9")
		lone.Start(t)
		harness.MustConnect(t, lone.Lookupd, "nsqd-y", "theirs")
		harness.Eventually(t, harness.Timeout, func() error { return lone.HasProducers("theirs", "nsqd-y:4150") })
		lone.Stop(t, syscall.SIGTERM)
		lone.Args = append(lone.Args, "-join", c.JoinList())
		lone.Launch(t)
		harness.Eventually(t, harness.Timeout, func() error { return lone.HasLogged("it belongs to another cluster") })
		staysOut(t, c, "r9")
	})
	t.Run("name of a live replica", func(t *testing.T) {
		double := harness.NewReplica(t, "r2", "-join", c.JoinList())
		double.Launch(t)
		harness.Eventually(t, harness.Timeout, func() error { return logged(c, "is taken: replica") })
		harness.Throughout(t, 3*time.Second, func() error {
			return double.Unavailable("/lookup?topic=ours", "NOT_READY")
		})
		if s, err := double.Status(); err != nil || s.Role != "none" {
			t.Errorf("role %q, %v; want none", s.Role, err)
		}
	})
	c.WaitConverged(t)
}

// staysOut checks for three seconds that the named replica gets no role and that none of its topics
// appear.
func staysOut(t *testing.T, c *harness.Cluster, name string) {
	t.Helper()
	harness.Throughout(t, 3*time.Second, func() error {
		for _, r := range c.Running() {
			s, err := r.Status()
			if err != nil {
				return err
			}
			for _, m := range s.Members {
				if m.Name == name && m.Role != "none" {
					return fmt.Errorf("%s says that %s is %s", r.Name, name, m.Role)
				}
			}
			if err := hasTopics(r.Lookupd, "ours"); err != nil {
				return err
			}
		}
		return nil
	})
}

// TestClusterLostDisk restarts a replica with an empty data path.
func TestClusterLostDisk(t *testing.T) {
	t.Parallel()
	w := newDeployment(t, harness.NewCluster(t, 3), 3)
	for _, victim := range []*harness.Replica{w.Follower(t), w.WaitForLeader(t)} {
		before, err := victim.Status()
		if err != nil {
			t.Fatal(err)
		}
		victim.Kill()
		if err := os.RemoveAll(victim.DataPath); err != nil {
			t.Fatal(err)
		}
		w.WaitForLeader(t)
		victim.Launch(t)
		harness.Eventually(t, harness.ClusterTimeout, func() error {
			if err := isMember(w.Cluster, before.ID, false); err != nil {
				return err
			}
			after, err := victim.Status()
			if err != nil {
				return err
			}
			if after.ID == before.ID {
				t.Fatalf("%s came back as %s, which has forgotten its votes", victim.Name, before.ID)
			}
			return errors.Join(isMember(w.Cluster, after.ID, true), isVoter(w.Cluster, victim.Name))
		})
		w.WaitRecovered(t)
	}
}

// isMember checks that every running replica lists id if want is true, and that none does
// otherwise.
func isMember(c *harness.Cluster, id string, want bool) error {
	for _, r := range c.Running() {
		s, err := r.Status()
		if err != nil {
			return err
		}
		got := false
		for _, m := range s.Members {
			got = got || m.ID == id
		}
		if got != want {
			return fmt.Errorf("%s lists %s: %v, want %v, in %+v", r.Name, id, got, want, s.Members)
		}
	}
	return nil
}

// isVoter checks that every running replica lists the named one as a voter or as the leader.
func isVoter(c *harness.Cluster, name string) error {
	if err := c.HasRole(name, harness.VoterRole); err == nil {
		return nil
	}
	return c.HasRole(name, harness.LeaderRole)
}

// TestClusterGrows adds a reader, and then a voter.
func TestClusterGrows(t *testing.T) {
	t.Parallel()
	w := newDeployment(t, harness.NewCluster(t, 3), 3)
	join := []string{"-join", w.JoinList(), "-replica-grace", "10s", "-isolation-timeout", "5s"}
	for _, r := range []*harness.Replica{harness.NewReplica(t, "r4", append(join, "-reader")...),
		harness.NewReplica(t, "r5", join...)} {
		r.Start(t)
		w.Replicas = append(w.Replicas, r)
		w.WaitRecovered(t)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return isVoter(w.Cluster, "r5") })
	// By now the reader has been a member for long enough that it would have been promoted if it
	// could be.
	if err := w.HasRole("r4", harness.ReaderRole); err != nil {
		t.Error(err)
	}
	w.Nsqds = append(w.Nsqds, harness.StartFakeNsqd(t, "nsqd-reader", w.TCPAddresses()[3:4], "at-the-reader c"))
	w.WaitRecovered(t)
	// Three of the four voters remain. The reader must still neither vote nor lead.
	w.WaitForLeader(t).Kill()
	w.WaitRecovered(t)
	if err := w.HasRole("r4", harness.ReaderRole); err != nil {
		t.Error(err)
	}
}

// TestClusterIdle checks that PINGs alone do not grow the Raft log.
func TestClusterIdle(t *testing.T) {
	t.Parallel()
	w := newDeployment(t, harness.NewCluster(t, 3), 6)
	// Activating the newest log format is the last write of a new cluster.
	harness.Eventually(t, harness.ClusterTimeout, func() error { return w.HasFormat(harness.NewestFormat) })
	for try := 1; ; try++ {
		w.WaitConverged(t)
		before := logPosition(t, w.Cluster)
		harness.Sleep(t.Context(), 10*time.Second)
		w.WaitConverged(t)
		switch after := logPosition(t, w.Cluster); {
		case after == before:
			return
		// An election on a busy machine also writes to the log, so retry if the term has changed.
		case after.term == before.term || try == 3:
			t.Fatalf("the log has grown from %+v to %+v", before, after)
		}
	}
}

// position is the last log index and the current term.
type position struct{ index, term uint64 }

func logPosition(t *testing.T, c *harness.Cluster) (p position) {
	t.Helper()
	harness.Eventually(t, harness.ClusterTimeout, func() (err error) {
		if p.index, err = c.CaughtUp(); err != nil {
			return err
		}
		s, err := c.Running()[0].Status()
		p.term = s.Term
		return err
	})
	return p
}
