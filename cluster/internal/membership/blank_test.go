package membership

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// otherCluster starts gossip for a member of the cluster "theirs".
func otherCluster(t *testing.T) (*gossip.Gossip, *gossip.Members) {
	return startGossip(t, "127.0.0.1:0", gossip.Callbacks{
		Describe: func() gossip.Meta { return gossip.Meta{ID: "other", Name: "other", Cluster: "theirs"} },
		Learn:    func(gossip.Member) {},
	})
}

// A replica that abandons its own cluster stays invisible to the other cluster until it has
// restarted. No leader can then add its old ID, and a rejected join leaves no trace.
func TestJoinAsBlankStaysUnknown(t *testing.T) {
	t.Parallel()
	r := newReplica(t, nil, own)
	there, members := otherCluster(t)
	if member, err := r.Join(t.Context(), there.Address, ""); member || err != nil {
		t.Fatalf("member %v, error %v", member, err)
	}
	<-r.Restart()
	if theirs, ours := members.All(), r.Members.All(); len(theirs) != 1 || len(ours) != 1 {
		t.Errorf("the other replicas list %+v, and this replica lists %+v", theirs, ours)
	}
}

// An nsqd may register just before the replica announces that it is leaving. The join must then
// fail, because the registration would be lost.
func TestJoinAsBlankLosesNothing(t *testing.T) {
	t.Parallel()
	r := newReplica(t, nil, own)
	there, _ := otherCluster(t)
	var once sync.Once
	r.learns.Store(new(func(m gossip.Member) {
		if m.Left {
			once.Do(func() { r.hasTopic(t) })
		}
	}))
	_, err := r.Join(t.Context(), there.Address, "")
	if err == nil || !strings.Contains(err.Error(), "registry of 1 topics") || r.restarts() || r.Left.Load() {
		t.Errorf("error %v, restarts %v, leaves %v", err, r.restarts(), r.Left.Load())
	}
}

func TestJoinAsBlankKeepsAcknowledgedChanges(t *testing.T) {
	r := newReplica(t, nil, own)
	there, _ := otherCluster(t)
	number, _ := r.Journal.Append(fsm.CreateTopic("topic"), nil)
	r.Journal.Ack(number)
	if _, err := r.Join(t.Context(), there.Address, ""); err == nil || r.restarts() {
		t.Errorf("error %v, restarts %v", err, r.restarts())
	}
}

func TestJoinDiscardsOnlyTheComparedRegistry(t *testing.T) {
	t.Parallel()
	there, _ := otherCluster(t)
	compared := api.RegistryDigest(map[string][]string{"topic": nil, "t#ephemeral": nil}, nil)
	for name, c := range map[string]struct {
		voters        []raft.ServerID
		discard, want string
		late          bool // a change is acknowledged once the replica has announced that it is leaving
	}{
		"the same":         {discard: compared},
		"not compared":     {want: "would lose its own registry"},
		"another":          {discard: api.RegistryDigest(nil, nil), want: "not the one that was compared"},
		"a late change":    {discard: compared, late: true, want: "not the one that was compared"},
		"others are in it": {voters: []raft.ServerID{"z"}, discard: compared, want: "of 2 replicas"},
	} {
		r := newReplica(t, nil, append(c.voters, own)...)
		r.hasTopic(t)
		r.learns.Store(new(func(m gossip.Member) {
			if m.Left && c.late {
				number, _ := r.Journal.Append(fsm.CreateTopic("late"), nil)
				r.Journal.Ack(number)
			}
		}))
		_, err := r.Join(t.Context(), there.Address, c.discard)
		if joins := c.want == ""; r.restarts() != joins || r.Left.Load() != joins || (err == nil) != joins ||
			(err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: error %v, restarts %v, leaves %v", name, err, r.restarts(), r.Left.Load())
		}
		own, ok := errors.AsType[*api.OwnRegistryError](err)
		if c.discard == "" && (!ok || own.Destination.ID != "other") {
			t.Errorf("%s: %#v does not name the destination", name, err)
		}
	}
}
