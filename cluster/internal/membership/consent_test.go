package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
)

func TestMayJoin(t *testing.T) {
	for name, c := range map[string]struct {
		reached    []string // the cluster at each -join address
		given      string   // the cluster at the address of lookupctl join
		leaderless string
		silent     string
		want       []string
	}{
		"it was only contacted":     {},
		"one cluster":               {reached: []string{"a", ""}, want: []string{"a"}},
		"one address was reused":    {reached: []string{"a", "a", "b"}, want: []string{"a"}},
		"two clusters":              {reached: []string{"a", "b"}},
		"one has no leader":         {reached: []string{"a", "b", "b"}, leaderless: "b", want: []string{"a", "b"}},
		"one does not respond":      {reached: []string{"a", "b", "b"}, silent: "b", want: []string{"b"}},
		"lookupctl join settles it": {reached: []string{"a", "a"}, given: "b", want: []string{"b"}},
	} {
		r := newReplica(t, nil)
		r.reaches(c.reached...)
		if c.given != "" {
			r.contacts = append(r.contacts, gossip.Contact{State: gossip.Responded, Cluster: c.given, Given: true})
		}
		for _, cluster := range []string{"a", "b"} {
			r.sees(gossip.Meta{ID: cluster, Cluster: cluster})
			r.responses[cluster+rpc.AdmissionPath] = rpc.AdmissionResponse{Leader: cluster}
		}
		r.responses[c.leaderless+rpc.AdmissionPath] = rpc.AdmissionResponse{}
		delete(r.responses, c.silent+rpc.AdmissionPath)
		for _, cluster := range []string{"a", "b"} {
			if err := r.MayJoin(t.Context(), cluster); (err == nil) != slices.Contains(c.want, cluster) {
				t.Errorf("%s: cluster %s: %v", name, cluster, err)
			}
		}
	}
}

// An address about which too little is known may lead to the right cluster.
func TestNoConsentInDoubt(t *testing.T) {
	r, locked := newReplica(t, nil), newReplica(t, nil)
	locked.gets(t, encryptedKeys("b"))
	for name, other := range map[string]gossip.Contact{
		"a cluster that gossip does not list": {State: gossip.Responded, Cluster: "b"},
		"encrypted gossip":                    r.Gossip.Peek(t.Context(), locked.Gossip.Address, keys.Ring{})[0],
	} {
		r.contacts = []gossip.Contact{other}
		if r.reaches("a"); r.MayJoin(t.Context(), "a") == nil {
			t.Errorf("it joins despite %s", name)
		}
	}
	if clusterMayExist(gossip.Survey{}) == "" {
		t.Error("it would found a cluster before it has checked its -join addresses")
	}
}

func TestFoundingDependsOnJoinAddresses(t *testing.T) {
	blank := gossip.Contact{State: gossip.Responded}
	since := func(state gossip.ContactState, d time.Duration) gossip.Contact {
		return gossip.Contact{Address: "old:4163", State: state, Since: time.Now().Add(-d), Err: errors.New("why")}
	}
	silent, absent := since(gossip.Silent, time.Hour), since(gossip.Absent, time.Hour)
	for name, c := range map[string]struct {
		contacts []gossip.Contact
		want     string // "" if it founds the cluster
	}{
		"no -join":             {},
		"only its own address": {contacts: []gossip.Contact{{State: gossip.Self}}},
		"a blank replica":      {contacts: []gossip.Contact{blank}},
		"a cluster": {[]gossip.Contact{blank, {State: gossip.Responded, Cluster: "c"}},
			"cluster c… exists"},
		"encrypted gossip": {[]gossip.Contact{blank, since(gossip.Locked, time.Hour)},
			"may belong to a cluster"},
		"a paused replica":          {[]gossip.Contact{blank, since(gossip.Stalled, time.Hour)}, "does not respond"},
		"it was only contacted":     {[]gossip.Contact{absent}, "no replica responds"},
		"a replica may be starting": {[]gossip.Contact{blank, since(gossip.Absent, 0)}, "a few seconds"},
		"a machine may be starting": {[]gossip.Contact{blank, since(gossip.Silent, 2*absentGrace)}, "a few seconds"},
		"unused addresses":          {contacts: []gossip.Contact{blank, absent, absent, absent, silent, silent}},
		"a partitioned cluster":     {[]gossip.Contact{blank, silent, silent, silent}, "a cluster may exist"},
	} {
		r := newReplica(t, nil)
		r.expect = 2
		r.Gossip.Update()
		r.sees(gossip.Meta{ID: "z", Name: "z", Expect: 2})
		r.responses["z"+rpc.StatsPath] = peers.Stats{}
		r.contacts = c.contacts
		why := r.tryForming(t.Context())
		if formed := r.Data.Cluster() != ""; !strings.Contains(why, c.want) || formed != (c.want == "") {
			t.Errorf("%s: formed %v, waits for %q; want %q", name, formed, why, c.want)
		}
	}
}

// A replica objects to another founder once it has written a first entry itself.
func TestFounderObjectsToARival(t *testing.T) {
	r := newReplica(t, nil)
	check := func(when, want string) {
		t.Helper()
		if got, _ := r.Consent(""); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: the objection is %q, want %q", when, got, want)
		}
	}
	check("at first", "")
	if err := r.Raft.BootstrapCluster(raft.Configuration{Servers: firstVoters(r.Members.All())}).Error(); err != nil {
		t.Fatal(err)
	}
	check("with a first entry", "bootstrapping a cluster itself")
	if err := r.Invited("c"); err != nil {
		t.Fatal(err)
	}
	check("as a member", "already part of cluster c")
}
