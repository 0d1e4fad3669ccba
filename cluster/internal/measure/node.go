package measure

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// Node holds the sources of the values that do not depend on Raft.
type Node struct {
	Ready, HasLeader, IsLeader func() bool
	// LastContact returns seconds.
	LastContact func() float64
	Findings    func() []api.Finding
	Registry    *fsm.Registry
	Journal     *journal.Journal
	Local       *local.State
}

// RegisterNode registers the metrics that do not depend on Raft.
func RegisterNode(to prometheus.Registerer, n Node) {
	count := func(name, help string, of func(fsm.Counts) int) metrics.Reading {
		return metrics.Gauge("raftlookupd_registry_"+name, help, metrics.Value(func() int {
			return of(n.Local.Counts())
		}))
	}
	to.MustRegister(
		metrics.Gauge("raftlookupd_ready", "1 if this replica is ready for traffic, as reported by /readyz.",
			metrics.Is(n.Ready)),
		metrics.Gauge("raftlookupd_has_leader", "1 if this replica knows a leader.", metrics.Is(n.HasLeader)),
		metrics.Gauge("raftlookupd_is_leader", "1 if this replica is the leader.", metrics.Is(n.IsLeader)),
		metrics.Gauge("raftlookupd_last_contact_seconds",
			"Time since this replica was last fully caught up, or since it started. 0 on the leader.",
			metrics.Value(n.LastContact)),
		metrics.Gauge("raftlookupd_changes_pending", "Changes submitted to this replica that are not applied yet.",
			metrics.Value(n.Journal.Length)),
		metrics.Gauge("raftlookupd_overlay",
			"1 while reads include changes that no quorum has committed.",
			metrics.Is(n.Local.UsesView)),
		metrics.Gauge("raftlookupd_finding",
			"Current findings, as in /cluster/status: 1 for a warning, 2 for a problem, 0 for a note or "+
				"nothing.",
			func(show metrics.Show) {
				_, name := n.Journal.Identity()
				showFindings(name, n.Findings(), show)
			}, "kind", "replica"),
		count("topics", "Topics in the registry.", func(c fsm.Counts) int { return c.Topics }),
		count("channels", "Channels of all topics.", func(c fsm.Counts) int { return c.Channels }),
		count("producers", "Registered nsqds. One with several connections counts once.", func(c fsm.Counts) int {
			return c.Producers
		}),
		count("sessions", "Connections of nsqds to any replica, without orphans.", func(c fsm.Counts) int {
			return c.Sessions
		}),
		count("orphans", "Lost connections whose nsqds stay listed for the grace period.", func(c fsm.Counts) int {
			return c.Orphans
		}),
		count("tombstones", "Producers that are hidden from a topic.", func(c fsm.Counts) int { return c.Tombstones }),
		metrics.Gauge("raftlookupd_producer_address_conflicts",
			"Broadcast addresses that nsqds on different machines both advertise.",
			metrics.Value(func() int { return len(n.Registry.State().Conflicts()) })),
	)
}

// showFindings emits one sample per kind of finding and affected replica. Every kind also gets a
// sample for this replica, with the value 0 if this replica is not affected. ownName is this
// replica's name.
func showFindings(ownName string, found []api.Finding, show metrics.Show) {
	values := make(map[[2]string]float64) // The key is the kind and the replica's name.
	for _, kind := range diag.Kinds() {
		values[[2]string{kind, ownName}] = 0
	}
	for _, f := range found {
		where := f.Where
		if len(where) == 0 {
			where = []string{""} // The finding concerns no particular replica.
		}
		for _, name := range where {
			labels := [2]string{f.Kind, name}
			values[labels] = max(values[labels], float64(f.Severity.Level()))
		}
	}
	for labels, value := range values {
		show(value, labels[:]...)
	}
}
