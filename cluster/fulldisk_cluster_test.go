package cluster_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// Leadership is not transferred to a replica with a full disk, even if that replica has written
// nothing since the disk filled up.
func TestNoTransferToAReplicaWithAFullDisk(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		for _, r := range w.running() {
			cluster.AwaitFormat(t, r)
			cluster.AwaitApplied(t, r)
		}
		leader, sick := w.leader(), w.follower()
		w.fillDisk(sick)
		sick.Stores().Space.Note(syscall.ENOSPC)
		term := leader.Raft().CurrentTerm()
		if err := leader.Coordinator().TransferTo(t.Context(), sick.ID()); err == nil {
			t.Error("it was told to lead")
		}
		elected := func() bool { return leader.Raft().CurrentTerm() > term }
		if plainraft.BecomesTrue(5*leader.Config().RaftTimeout, elected) {
			t.Error("there was an election")
		}
	})
}

// A leader that knows that its disk is full does not attempt a membership change, because the failed
// write would be repeated long after the change was checked.
func TestMembershipChangeOnAFullDisk(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(4, keepDeadVoters)
		dead := w.follower()
		w.stop(dead)
		w.awaitDead(dead.ID())
		time.Sleep(5 * time.Second) // The leader has nothing more to write.
		full := w.leader()
		w.fillDisk(full)
		full.Stores().Space.Note(syscall.ENOSPC)
		_, _ = full.Remove(t.Context(), dead.Name(), "")
		w.checkNoneFailed()
		w.repairDisk(full)
	})
}
