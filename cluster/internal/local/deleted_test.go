package local

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// atPeerTogether commits changes of the peer in one entry.
func (r *replica) atPeerTogether(changes ...fsm.Change) {
	for _, c := range changes {
		r.peer.Add(c)
	}
	entries, _ := r.peer.Take()
	r.commit(entries...)
}

// A restore through another replica prunes the names that the registry has no session for: those whose REGISTER
// is held back, and those of a session that it has dropped. Unlike a deletion, that must not unlist the nsqd.
func TestPruneIsNoDeletion(t *testing.T) {
	for _, c := range []struct{ dropped, inSnapshot bool }{{}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			run(t, func(r *replica) {
				s := r.connect(1)
				s.Ping()
				r.atPeer(fsm.CreateTopic("pruned"))
				r.atPeer(fsm.DeleteTopic("pruned")) // This deletion is older than the registration.
				if !c.dropped {
					r.isolate()
				}
				for _, n := range []name{{"pruned", "c"}, {"deleted", "c"}, {"kept", "pruned"}, {"kept", "deleted"}} {
					r.atPeer(fsm.CreateChannel(n.topic, n.channel))
					r.register(s, n.topic, n.channel)
				}
				time.Sleep(time.Second)
				if c.dropped {
					r.isolate()
					r.command(fsm.LoseReplica("self", 1), fsm.ExpireReplica("self", 1))
				}
				r.atPeerTogether(fsm.Prune("pruned"), fsm.PruneChannel("kept", "pruned"),
					fsm.DeleteTopic("deleted"), fsm.DeleteChannel("kept", "deleted"), fsm.Resync(fsm.AllTopics))
				if c.inSnapshot {
					r.installSnapshot()
				}
				r.setConnected(true)
				r.expect(5*time.Second, "pruned", 1)
				r.expectPhase(replicating)
				r.expectChannels("pruned", "c")
				r.expectChannels("kept", "pruned")
				r.expect(0, "deleted")
			})
		})
	}
}
