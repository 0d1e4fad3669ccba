package membership

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// A founder that has pledged itself to a rival bootstraps no cluster without that rival.
func TestPledgeBindsAFounder(t *testing.T) {
	r := newReplica(t, nil)
	r.expect = 1
	r.sees(gossip.Meta{ID: "z", Name: "z", Expect: 1})
	for _, id := range []string{"x", "y"} {
		r.Peers.LearnGossip(gossip.Member{Meta: gossip.Meta{ID: id, Name: id}, Alive: true})
	}
	if objection, _ := r.Consent("stranger"); objection == "" {
		t.Error("it pledged itself to an unknown replica")
	}
	if objection, awaits := r.Consent("y"); objection != "" || !slices.Equal(awaits, []string{"y", "z"}) {
		t.Errorf("it awaits %v, and objects %q", awaits, objection)
	}
	if why := r.tryForming(t.Context()); !strings.Contains(why, "y may be forming a cluster with me") {
		t.Errorf("waiting for %q", why)
	}
	if err := r.Data.Update(func(me *storage.Identity) { me.Pledged = make([]string, maxPledges-1) }); err != nil {
		t.Fatal(err)
	}
	if last, again, more := r.pledge("y"), r.pledge("y"), r.pledge("x"); last != nil || again != nil || more == nil {
		t.Errorf("the last pledge: %v; the same again: %v; one too many: %v", last, again, more)
	}
}

// pledging is a Client whose requests for a pledge are answered by a function.
type pledging struct {
	Client
	respond func() peers.Stats
}

func (p pledging) AskPledge(context.Context, string, string) (peers.Stats, error) {
	return p.respond(), nil
}

// A founder asks for pledges only once all are ready, objects to rivals meanwhile, and needs every pledge.
func TestCollectingPledges(t *testing.T) {
	r := newReplica(t, nil)
	r.expect = 2
	r.Gossip.Update()
	r.sees(gossip.Meta{ID: "z", Name: "z", Expect: 2})
	r.Client = pledging{r.Client, func() peers.Stats {
		objection, _ := r.Consent("")
		return peers.Stats{Objection: "asked while " + objection}
	}}
	for early, want := range map[string]string{"not yet": "not yet", "": "asked while it is bootstrapping"} {
		r.responses["z"+rpc.StatsPath] = peers.Stats{Objection: early}
		why := r.tryForming(t.Context())
		if objection, _ := r.Consent(""); !strings.Contains(why, want) || objection != "" {
			t.Errorf("waiting for %q, want %q; afterwards it objects %q", why, want, objection)
		}
	}
}
