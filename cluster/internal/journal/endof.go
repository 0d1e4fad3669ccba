package journal

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// EndFacts describes the state of this replica at the moment an nsqd closes its connection.
type EndFacts struct {
	Leads    bool          // this replica is the leader
	Leader   bool          // a leader is known
	Contact  time.Duration // time since the last contact with the leader
	Recent   time.Duration // maximum Contact for a healthy follower; see RecentContact
	Isolated bool          // this replica cannot reach a quorum
	Leaving  bool          // this replica is leaving, has left, or was removed
	Lost     bool          // the registry considers it lost and has orphaned its sessions
	Unready  bool          // it was recently unready, so a load balancer may have closed the connection
	Paused   bool          // the process was recently paused, so the other facts may be stale
}

// EndOf decides how to end a session whose nsqd has closed the connection. It returns CloseSession
// if this replica is healthy, and Detach otherwise. On an unhealthy replica, a load balancer may
// have moved the connection, or the cluster may have orphaned the session, and the nsqd must stay
// listed in both cases.
func EndOf(f EndFacts) fsm.Kind {
	heard := f.Leads || (f.Leader && f.Contact <= f.Recent)
	if !heard || f.Isolated || f.Leaving || f.Lost || f.Unready || f.Paused {
		return fsm.KindDetach
	}
	return fsm.KindCloseSession
}

// RecentContact returns the value for EndFacts.Recent. It is two Raft timeouts, after which a
// follower starts an election, but at least a second, because heartbeats run late on a busy
// machine.
func RecentContact(raftTimeout time.Duration) time.Duration { return max(2*raftTimeout, time.Second) }
