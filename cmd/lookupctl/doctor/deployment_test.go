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
		warnedAt      []string // the replicas that the cluster's own warning names
		want          []string
	}{
		"recommended":             {withoutQuorum: "overlay", sessions: all},
		"load balancer":           {withoutQuorum: "serve", sessions: all[:1], sharedName: true},
		"rolling restart":         {withoutQuorum: "overlay", sessions: all[:1], reconnecting: true},
		"an older release":        {sessions: all},
		"the default":             {withoutQuorum: "auto", sessions: all},
		"an nsqd lacks a replica": {withoutQuorum: "overlay", sessions: all[:2], want: []string{kindOverlayUnsafe}},
		"one plain address":       {withoutQuorum: "serve", sessions: all[:1], want: []string{kindSingleReplica}},
		"the replicas warn of it": {
			withoutQuorum: "auto",
			sessions:      all[:1],
			warnedAt:      all[:1],
			want:          []string{kindOverlayUnsafe},
		},
		"they warn of another nsqd": {
			withoutQuorum: "auto",
			sessions:      all[:1],
			warnedAt:      all[1:],
			want:          []string{kindOverlayUnsafe, kindSingleReplica},
		},
	} {
		cluster := reachable()
		cluster.Nsqds = []api.Nsqd{nsqd("n1", c.sessions...)}
		cluster.Reconnecting = c.reconnecting
		if c.warnedAt != nil {
			cluster.Status.Findings = []Finding{{Severity: api.Warning, Kind: kindOverlayUnsafe, Where: c.warnedAt}}
		}
		warnings := len(cluster.Status.Findings)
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
		if !slices.Equal(kinds, c.want) || r.Notes != len(c.want)-warnings || r.Problems+r.Warnings != warnings {
			t.Errorf("%s: %+v, want %q", name, r, c.want)
		}
	}
}
