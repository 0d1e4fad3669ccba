package doctor

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// reachable returns a healthy cluster in which this machine reaches and resolves everything.
func reachable() *Cluster {
	return &Cluster{
		Status:  threeVoters(),
		Now:     now,
		Probe:   func(context.Context, api.Member) Response { return Response{} },
		Resolve: func(context.Context, string) ([]string, error) { return []string{"10.0.0.1"}, nil },
	}
}

func TestDeploymentNotes(t *testing.T) {
	all := []string{"r1", "r2", "r3"}
	for name, c := range map[string]struct {
		withoutQuorum api.WithoutQuorum
		sessions      []string
		sharedName    bool
		reconnecting  bool
		want          []string
	}{
		"recommended":             {withoutQuorum: "overlay", sessions: all},
		"load balancer":           {withoutQuorum: "serve", sessions: all[:1], sharedName: true},
		"rolling restart":         {withoutQuorum: "overlay", sessions: all[:1], reconnecting: true},
		"an older release":        {sessions: all},
		"the default":             {withoutQuorum: "auto", sessions: all},
		"an nsqd lacks a replica": {withoutQuorum: "overlay", sessions: all[:2], want: []string{kindOverlayUnsafe}},
		"one plain address":       {withoutQuorum: "serve", sessions: all[:1], want: []string{kindSingleReplica}},
	} {
		cluster := reachable()
		cluster.Nsqds = []api.Nsqd{nsqd("n1", c.sessions...)}
		cluster.Reconnecting = c.reconnecting
		for i := range cluster.Status.Members {
			m := &cluster.Status.Members[i]
			m.ID = m.Name
			m.WithoutQuorum = c.withoutQuorum
			if c.sharedName {
				m.Addresses.HTTP = "lookup:4161"
			}
		}
		r := cluster.Examine(t.Context(), time.Minute)
		var kinds []string
		for _, f := range r.Findings {
			kinds = append(kinds, f.Kind)
		}
		if !slices.Equal(kinds, c.want) || r.Notes != len(c.want) || r.Problems+r.Warnings > 0 {
			t.Errorf("%s: %+v, want %q", name, r, c.want)
		}
	}
}
