package journal

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// EndFacts describes this replica at the moment when an nsqd has closed its connection.
type EndFacts struct {
	Leads    bool          // this replica is the leader
	Leader   bool          // a leader is known
	Contact  time.Duration // time since the last contact with the leader
	Recent   time.Duration // longest Contact that counts; see RecentContact
	Isolated bool          // this replica reaches no majority
	Leaving  bool          // it is leaving its cluster, has left it, or was removed
	Lost     bool          // the registry counts it as lost, so its sessions are orphans already
	Unready  bool          // it was not ready a moment ago; load balancers close the connections of such a replica
	Paused   bool          // this process was paused a moment ago, so the other facts may be old
}

// EndOf returns the kind of change that ends a session whose nsqd has closed the connection. It
// returns CloseSession only for a healthy replica, and Detach otherwise. A load balancer may then
// have moved the connection, or the cluster may have made the session an orphan that must stay.
func EndOf(f EndFacts) fsm.Kind {
	heard := f.Leads || f.Leader && f.Contact <= f.Recent
	if !heard || f.Isolated || f.Leaving || f.Lost || f.Unready || f.Paused {
		return fsm.KindDetach
	}
	return fsm.KindCloseSession
}

// RecentContact returns the value for EndFacts.Recent: two Raft timeouts, after which a follower
// asks for votes. It is at least a second, because heartbeats are late on a busy machine.
func RecentContact(raftTimeout time.Duration) time.Duration { return max(2*raftTimeout, time.Second) }
