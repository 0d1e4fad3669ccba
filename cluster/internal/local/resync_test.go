package local

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func (r *replica) undeleteChannel(topic, channel string) {
	r.atPeer(fsm.CreateChannel(topic, channel))
	r.atPeer(fsm.Resync(topic))
}

func (r *replica) expectRegistered(s *Session, n name, want bool) {
	r.t.Helper()
	time.Sleep(5 * time.Second)
	r.expectPhase(replicating)
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := s.isRegistered(r.cfg.Registry.State(), n); got != want {
		r.t.Errorf("the session has %v in the registry: %v, want %v", n, got, want)
	}
}

// The nsqd has registered another channel of the deleted topic, and that REGISTER is still queued.
func TestUndeleteWhileTheTopicIsQueued(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1)
		r.register(s, "orders", "billing")
		time.Sleep(period)
		r.atPeer(fsm.DeleteTopic("orders"))
		r.set(&r.stalled, true)
		r.register(s, "orders", "newer")
		r.undeleteChannel("orders", "billing")
		r.set(&r.stalled, false)
		r.expectRegistered(s, name{"orders", "billing"}, true)
	})
}

// The session has been queued anew, without the deleted channel.
func TestUndeleteWhileTheSessionIsQueued(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1)
		r.register(s, "orders", "billing")
		time.Sleep(period)
		r.atPeer(fsm.DeleteChannel("orders", "billing"))
		r.set(&r.stalled, true)
		r.cfg.Sessions.Reopen(s.Number())
		r.undeleteChannel("orders", "billing")
		r.set(&r.stalled, false)
		r.expectRegistered(s, name{"orders", "billing"}, true)
	})
}

// The journal still holds a REGISTER that the snapshot covers, along with the later deletion.
func TestSnapshotCoversARegisterAndItsDeletion(t *testing.T) {
	for _, undeleted := range []bool{false, true} {
		run(t, func(r *replica) {
			s := r.connect(1, "orders")
			time.Sleep(period)
			r.set(&r.lagging, true)
			r.register(s, "orders", "billing")
			time.Sleep(period)
			r.atPeer(fsm.DeleteChannel("orders", "billing"))
			if undeleted {
				r.undeleteChannel("orders", "billing")
			}
			r.installSnapshot()
			r.set(&r.lagging, false)
			if !undeleted {
				r.cfg.Sessions.Reopen(s.Number())
			}
			r.expectRegistered(s, name{"orders", "billing"}, undeleted)
		})
	}
}

// The registry catches up with entries that are older than a deletion through this replica.
func TestOlderEntriesDoNotUndoADeletion(t *testing.T) {
	for _, c := range []struct{ pending, inSnapshot bool }{{}, {true, false}, {false, true}, {true, true}} {
		run(t, func(r *replica) {
			r.connectToPeer(1, "orders")
			r.isolate()
			r.connect(1, "orders")
			r.atPeer(fsm.Resync("orders"))
			w := r.begin(fsm.DeleteTopic("orders"))
			r.showLocally(w)
			if !c.pending {
				r.end(w)
			}
			if c.inSnapshot {
				r.installSnapshot()
			} else {
				r.set(&r.stalled, true)
				r.setConnected(true)
			}
			r.expect(time.Second, "orders")
		})
	}
}

// The registry does not know this incarnation yet, and the snapshot covers both a deletion and its undoing.
func TestFirstSnapshotCoversAnUndelete(t *testing.T) {
	for _, peerHasNsqd := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := start(t, 1, nil)
			time.Sleep(After + 2*period)
			s := r.connect(1, "orders")
			time.Sleep(time.Second)
			r.atPeer(fsm.CreateTopic("orders"))
			r.atPeer(fsm.DeleteTopic("orders"))
			r.atPeer(fsm.CreateTopic("orders"))
			r.atPeer(fsm.Resync("orders"))
			if peerHasNsqd {
				r.connectToPeer(1, "orders")
			}
			r.installSnapshot()
			r.setConnected(true)
			r.expectRegistered(s, name{topic: "orders"}, true)
		})
	}
}

// The nsqd's session at the peer shows that the topic was created again, and not undeleted.
func TestSnapshotTellsACreationFromAnUndelete(t *testing.T) {
	run(t, func(r *replica) {
		r.connectToPeer(1, "orders")
		r.isolate()
		s := r.connect(1, "orders")
		time.Sleep(time.Second)
		r.atPeer(fsm.DeleteTopic("orders"))
		r.atPeer(fsm.CreateTopic("orders"))
		r.installSnapshot()
		r.setConnected(true)
		r.expectRegistered(s, name{topic: "orders"}, false)
	})
}

// The replica catches up with an undelete and with a second deletion. The names that the undelete has made it
// register again are no newer than that undelete.
func TestDeletionAfterAnUndeleteLasts(t *testing.T) {
	for _, heldBack := range []bool{false, true} {
		run(t, func(r *replica) {
			s := r.connect(1)
			r.atPeer(fsm.CreateChannel("orders", "billing"))
			if heldBack {
				r.isolate()
			}
			r.register(s, "orders", "billing")
			time.Sleep(period)
			r.isolate()
			r.atPeer(fsm.DeleteTopic("orders"))
			r.undeleteChannel("orders", "billing")
			r.atPeer(fsm.DeleteTopic("orders"))
			if !heldBack { // Another nsqd's later REGISTER does not make them newer.
				time.Sleep(time.Second)
				r.connect(2, "orders")
			}
			r.setConnected(true)
			r.expectRegistered(s, name{topic: "orders"}, false)
			r.expectChannels("orders")
		})
	}
}

// A topic that comes back in a snapshot brings the channels that went with it, but none that was deleted later.
func TestSnapshotCoversATopicsReturnAndAChannelsDeletion(t *testing.T) {
	billing := name{"orders", "billing"}
	var (
		deleteChannel = fsm.DeleteChannel("orders", "billing")
		deleteTopic   = fsm.DeleteTopic("orders")
		createChannel = fsm.CreateChannel("orders", "billing")
		createTopic   = fsm.CreateTopic("orders")
		pruneChannel  = fsm.PruneChannel("orders", "billing")
	)
	for what, c := range map[string]struct {
		changes []fsm.Change
		want    bool
	}{
		"deleted after the topic":   {[]fsm.Change{deleteTopic, createChannel, deleteChannel}, false},
		"deleted with the topic":    {[]fsm.Change{deleteTopic, createTopic}, true},
		"deleted before the topic":  {[]fsm.Change{deleteChannel, deleteTopic, createTopic}, true},
		"deleted before all topics": {[]fsm.Change{deleteChannel, fsm.DeleteTopic(fsm.AllTopics), createTopic}, true},
		"undeleted":                 {[]fsm.Change{deleteTopic, createChannel, deleteChannel, createChannel}, true},
		"pruned":                    {[]fsm.Change{deleteTopic, createChannel, pruneChannel}, true},
	} {
		t.Run(what, func(t *testing.T) {
			run(t, func(r *replica) {
				s := r.connect(1)
				r.register(s, billing.topic, billing.channel)
				time.Sleep(period)
				r.isolate()
				for _, change := range c.changes {
					r.atPeer(change)
				}
				r.connectToPeer(1, "orders")
				r.installSnapshot()
				r.setConnected(true)
				r.expectRegistered(s, name{topic: "orders"}, true)
				r.expectRegistered(s, billing, c.want)
			})
		})
	}
}

// Only a client's deletion that is known to follow the topic's keeps a channel from coming back with the topic.
func TestSnapshotBringsBackAChannelUnlessItsLaterDeletionIsCertain(t *testing.T) {
	tail := name{"orders", "tail#ephemeral"}
	for what, afterDeletion := range map[string]func(*replica){
		"the history has evicted the topic's deletion": func(r *replica) {
			var creations, deletions []fsm.Change
			for i := range 1024 {
				creations = append(creations, fsm.CreateTopic(fmt.Sprint("t", i)))
				deletions = append(deletions, fsm.DeleteTopic(fmt.Sprint("t", i)))
			}
			r.atPeerTogether(creations...)
			r.atPeerTogether(deletions...)
			r.atPeer(fsm.CreateTopic(tail.topic))
		},
		"another nsqd has unregistered the channel": func(r *replica) {
			other := r.connectToPeer(2, tail.topic)
			r.atPeer(fsm.Register(other, tail.topic, tail.channel))
			r.atPeer(fsm.Unregister(other, tail.topic, tail.channel))
		},
	} {
		t.Run(what, func(t *testing.T) {
			run(t, func(r *replica) {
				s := r.connect(1)
				r.register(s, tail.topic, tail.channel)
				time.Sleep(period)
				r.atPeer(fsm.DeleteChannel(tail.topic, tail.channel))
				time.Sleep(time.Second)
				r.register(s, tail.topic, tail.channel)
				time.Sleep(time.Second)
				r.isolate()
				r.atPeer(fsm.DeleteTopic(tail.topic))
				afterDeletion(r)
				r.atPeer(fsm.Resync(tail.topic))
				r.installSnapshot()
				r.setConnected(true)
				r.expectRegistered(s, tail, true)
			})
		})
	}
}

// The session that has lost the topic cannot tell a creation from an undelete, and neither can an orphan.
func TestSnapshotCoversTheUndeleteOfAnOnlySession(t *testing.T) {
	for _, hasOrphan := range []bool{false, true} {
		run(t, func(r *replica) {
			s := r.connect(1, "orders")
			if hasOrphan {
				r.atPeer(fsm.Detach(r.connectToPeer(1, "orders")))
			}
			time.Sleep(period)
			r.isolate()
			r.atPeer(fsm.DeleteTopic("orders"))
			r.undeleteChannel("orders", "billing")
			r.installSnapshot()
			r.setConnected(true)
			r.expectRegistered(s, name{topic: "orders"}, true)
		})
	}
}

// The registry has dropped the session, and so lacks all its topics. Only one of them has been undeleted.
func TestSnapshotCoversTheUndeleteOfADroppedSession(t *testing.T) {
	for _, deletion := range []fsm.Change{fsm.DeleteTopic("mistake"), fsm.DeleteChannel("mistake", "billing")} {
		run(t, func(r *replica) {
			s := r.connect(1)
			r.register(s, "orders", "retired")
			r.register(s, "mistake", "billing")
			time.Sleep(period)
			r.atPeerTogether(fsm.DeleteChannel("orders", "retired"), deletion)
			r.isolate()
			r.command(fsm.LoseReplica(r.cfg.Journal.ID(), r.cfg.Journal.Incarnation()))
			r.command(fsm.ExpireReplica(r.cfg.Journal.ID(), r.cfg.Journal.Incarnation()))
			r.undeleteChannel("mistake", "billing")
			r.installSnapshot()
			r.setConnected(true)
			r.expectRegistered(s, name{"mistake", "billing"}, true)
			r.expectRegistered(s, name{topic: "orders"}, true)
			r.expectChannels("orders")
		})
	}
}

// A dropped session has not lost its topic to a deletion, so a resync still covers that topic's channels.
func TestResyncOfADroppedSession(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1)
		for _, channel := range []string{"billing", "retired", "tail#ephemeral"} {
			r.register(s, "orders", channel)
			time.Sleep(period)
			r.atPeer(fsm.DeleteChannel("orders", channel))
		}
		r.isolate()
		r.command(fsm.LoseReplica(r.cfg.Journal.ID(), r.cfg.Journal.Incarnation()))
		r.command(fsm.ExpireReplica(r.cfg.Journal.ID(), r.cfg.Journal.Incarnation()))
		r.undeleteChannel("orders", "billing")
		r.setConnected(true)
		r.expectRegistered(s, name{"orders", "billing"}, true)
		r.expectChannels("orders", "billing", "tail#ephemeral")
	})
}

// A deletion that is the very next change of the journal is later than a resync that is applied now.
func TestResyncKeepsTheMarkOfTheNextDeletion(t *testing.T) {
	run(t, func(r *replica) {
		r.connect(1, "orders").Ping()
		time.Sleep(time.Second)
		r.begin(fsm.DeleteTopic("orders"))
		r.atPeer(fsm.Resync("orders"))
		r.isolate()
		r.expect(0, "orders")
	})
}

// A resync registers a name again if it exists or is ephemeral. It is later than a deletion that has been
// applied, even if the client of that deletion does not have its result yet.
func TestResyncAfterADeletion(t *testing.T) {
	for _, c := range []struct {
		deletion, creation fsm.Change
		want               bool
	}{
		{fsm.DeleteTopic("orders"), fsm.CreateTopic("orders"), true},
		{fsm.DeleteTopic("orders"), fsm.CreateTopic("other"), false},
		{fsm.DeleteTopic("replies#ephemeral"), fsm.CreateTopic("other"), true},
		{fsm.DeleteChannel("orders", "billing"), fsm.CreateChannel("orders", "billing"), true},
		{fsm.DeleteChannel("orders", "billing"), fsm.CreateTopic("other"), false},
		{fsm.DeleteChannel("orders", "tail#ephemeral"), fsm.CreateTopic("other"), true},
	} {
		run(t, func(r *replica) {
			s, n := r.connect(1), name{c.deletion.Topic, c.deletion.Channel}
			r.register(s, n.topic, n.channel)
			r.begin(c.deletion)
			mustAppend(t, r.cfg.Journal, c.deletion, nil)
			time.Sleep(period)
			r.atPeerTogether(c.creation, fsm.Resync(n.topic))
			r.expectRegistered(s, n, c.want)
		})
	}
}

// A snapshot in which a session still has a name cannot cover its undelete, so a deletion in the view lasts.
func TestSnapshotKeepsALocalDeletion(t *testing.T) {
	run(t, func(r *replica) {
		r.connect(1, "orders").Ping()
		time.Sleep(period)
		r.isolate()
		r.writeLocally(fsm.DeleteTopic("orders"))
		r.atPeer(fsm.CreateChannel("orders", "new"))
		r.installSnapshot()
		r.set(&r.stalled, true)
		r.setConnected(true)
		r.expect(time.Second, "orders")
	})
}

// A resync brings back the channels of a topic that it registers again, and nothing in a topic that stays deleted
// or that it does not cover. It queues nothing that the registry has.
func TestResyncRegistersOnlyWhatIsMissing(t *testing.T) {
	for resync, topics := range map[string][]string{fsm.AllTopics: {"undeleted"}, "kept": nil} {
		run(t, func(r *replica) {
			s := r.connect(1)
			for _, topic := range []string{"kept", "deleted", "undeleted"} {
				r.register(s, topic, "c")
			}
			r.register(s, "deleted", "tail#ephemeral")
			time.Sleep(period)
			r.set(&r.stalled, true)
			r.atPeerTogether(fsm.DeleteTopic("deleted"), fsm.DeleteTopic("undeleted"))
			r.atPeerTogether(fsm.CreateTopic("undeleted"), fsm.Resync(resync))
			var want []fsm.Change
			for _, topic := range topics {
				want = append(want, fsm.Register(s.Number(), topic, ""), fsm.Register(s.Number(), topic, "c"))
			}
			checkQueued(t, r.cfg.Journal, want...)
			r.isolate()
			r.expect(0, "deleted")
		})
	}
}
