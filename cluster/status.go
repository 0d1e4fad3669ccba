package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Status returns the status of this replica and its cluster. Status probes the other replicas, and
// blocks until they respond, ctx is canceled, or half a second has passed. Concurrent calls share
// the probes. If Registry.Pending is 0, the result reflects every change that was submitted to this
// replica before the call.
func (n *Node) Status(ctx context.Context) api.Status {
	r, err := n.attached(ctx)
	if err != nil {
		return n.statusWithoutRaft()
	}
	s, state := n.localStatus()
	s.Role = r.directory.Role(s.ID)
	s.Term = r.raft.CurrentTerm()
	s.Progress = api.Progress{
		CommitIndex:   r.raft.CommitIndex(),
		AppliedIndex:  r.raftStats.appliedIndex(),
		LastContactMS: r.raftStats.lastContactMS(),
	}
	s.Divergences = r.dispatcher.divergences.Load()
	s.Addresses = r.Addresses()
	seen := r.detector.Survey(ctx)
	if own, listed := seen[s.ID]; listed {
		own.Stats = r.stats()
		seen[s.ID] = own
	}
	s.Members = r.memberStatus(seen)
	s.WaitingFor = r.membership.WaitingFor()
	s.Replaces = r.Migration().Replaces()
	n.addLeader(&s)
	r.watcher.Diagnose(&s, state, seen)
	r.cfg.Errors.Discount(s.Findings)
	return s
}

// localStatus returns the part of the status that does not depend on Raft, and the state that it describes.
func (n *Node) localStatus() (api.Status, *fsm.State) {
	// Read the journal before the registry, so that the registry state is at least as recent as the
	// count of pending changes.
	pending := n.journal.Length()
	if pending > 0 && n.clusterID() == "" {
		pending-- // Do not count the replica's own first change, which no client requested.
	}
	s := api.Status{
		Version:     n.settings.Version,
		ClusterID:   n.clusterID(),
		Reader:      n.settings.Reader,
		Incarnation: n.journal.Incarnation(),
		Commit:      n.local.Commit(),
	}
	s.ID, s.Name = n.Identity()
	if s.Ready, s.Reason = n.Ready(); s.Ready {
		s.Reason = ""
	}
	state := n.registry.State()
	s.Registry = registryStatus(state, n.local.Counts())
	s.Registry.Pending = pending
	s.Registry.Overlay = n.local.UsesView()
	return s, state
}

func (n *Node) addLeader(s *api.Status) {
	var since time.Time
	if s.Leader, _, since = n.Leadership(); s.Leader == "" {
		s.LeaderlessMS = max(1, time.Since(since).Milliseconds())
	}
}

// statusWithoutRaft returns the status of a Node that waits for its disk, and so knows no other replica.
func (n *Node) statusWithoutRaft() api.Status {
	s, _ := n.localStatus()
	s.Role, s.LastContactMS, s.Addresses = api.RoleNone, -1, n.settings.Clients.Addresses()
	n.addLeader(&s)
	s.Members = []api.Member{{
		Name:          s.Name,
		ID:            s.ID,
		Role:          s.Role,
		Alive:         true,
		Health:        api.Health(s.Reason),
		LastContactMS: -1,
		Version:       s.Version,
		Addresses:     s.Addresses,
		WithoutQuorum: n.settings.Mode,
	}}
	report := findings.Report{UptimeMS: time.Since(n.created).Milliseconds(), WithoutQuorum: n.settings.Mode}
	if fault := n.diskFault(); fault != nil {
		report.Fault, report.Conditions = findingOf(fault), []findings.Condition{diskCondition(fault)}
	}
	s = findings.Diagnose(findings.Facts{Status: s, Now: time.Now(), Reports: map[string]findings.Report{s.ID: report}})
	n.startFindings.Date(time.Now(), s.Findings)
	return s
}

// Addresses returns the addresses that this replica advertises to other replicas and to clients.
func (r *Replica) Addresses() api.Addresses {
	return r.self.meta().Addresses(r.gossip.Address)
}

// Position returns the last applied index, the cluster ID and the leader's name. The strings are
// empty if unknown. lastContact is how stale this replica may be, and is negative if the replica
// has not caught up since it started. Position does not block.
func (n *Node) Position() (applied uint64, cluster, leader string, lastContact time.Duration) {
	r := n.replica.Load()
	if r == nil {
		return 0, n.clusterID(), "", -1
	}
	if term := r.leadership.Term(); term.HasLeader() {
		leader = r.directory.NameOf(term.Leader)
	}
	return r.applied.Load(), r.data.Cluster(), leader, r.reads.Age()
}

// memberStatus returns the status of Raft's servers and of the other replicas that gossip reports, sorted by name.
func (r *Replica) memberStatus(survey map[string]peers.Seen) []api.Member {
	var all []api.Member
	newest := r.raft.CommitIndex()
	for id, seen := range survey {
		m := r.memberOf(id, seen)
		if _, added := r.registry.Head().Replica(id); isOver(m, seen.Liveness, added) {
			continue
		}
		newest = max(newest, m.AppliedIndex)
		all = append(all, m)
	}
	for i := range all {
		if m := &all[i]; m.AppliedIndex > 0 {
			m.Lag = newest - m.AppliedIndex
		}
	}
	slices.SortFunc(all, func(a, b api.Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return all
}

// isOver reports whether to omit a replica from the status. A replica is omitted if it has been
// removed, or if it died without ever joining. wasAdded is true if the replica has ever been a
// member. Gossip may list a removed replica as alive for a few more seconds.
func isOver(m api.Member, seen peers.Liveness, wasAdded bool) bool {
	return m.Role == api.RoleNone && seen.State != peers.Alive &&
		(wasAdded || seen.State == peers.Dead && m.Health == seen.Health)
}

// memberOf returns the status of a replica, given the result of its last probe.
func (r *Replica) memberOf(id string, seen peers.Seen) api.Member {
	known := r.peers.Get(id)
	s := api.Member{
		Name:          r.directory.NameOf(id),
		ID:            id,
		Role:          r.directory.Role(id),
		Alive:         seen.State == peers.Alive,
		Health:        seen.Health,
		AppliedIndex:  seen.Stats.AppliedIndex,
		LastContactMS: -1,
		Version:       known.Version,
		EntryFormat:   known.Format,
		LogLevel:      known.Format,
		Addresses:     known.LastKnown(),
		LedMS:         seen.Stats.LedMS,
		CommitMS:      seen.Stats.CommitMS,
		ClusterTLS:    seen.Stats.TLS,
		Key:           seen.Stats.Key,
		Fitness:       api.Fitness{WriteMS: seen.Stats.WriteMS, RoundTripMS: roundedUp(r.peers.RoundTrip(id))},
	}
	s.WithoutQuorum = seen.Stats.Report.WithoutQuorum
	s.LookupsFail = seen.Stats.Report.LookupsFail
	s.ClientTLS = seen.Stats.Report.ClientTLS
	if s.AppliedIndex > 0 {
		s.LastContactMS = seen.Stats.LastContactMS
		s.Divergences = seen.Stats.Divergences
	}
	// Fall back to the TLS mode that the peer table has from an earlier handshake.
	if s.ClusterTLS.Mode == "" && known.Format > 0 {
		s.ClusterTLS.Mode = api.TLSMode(known.TLS.String())
	}
	if !seen.Since.IsZero() {
		s.GoneMS = max(1, time.Since(seen.Since).Milliseconds())
	}
	if m, gossiped := r.members.Get(id); gossiped {
		s.Name = m.Name
		s.Addresses = m.Addresses(m.Gossip)
		s.Leaving = m.Left
		// To a replica with an empty data path no cluster is foreign: the member may hold the last copy of the data.
		if own := r.data.Cluster(); m.Alive && own != "" && !m.IsOf(own) {
			s.Alive = false
			s.Health = api.HealthOtherCluster
			s.GoneMS = 0
		}
	}
	// This replica cannot reach the member, but other replicas still can.
	if seen.State != peers.Alive && seen.Stats.ID != "" {
		s.Alive = true
		s.Health = api.HealthHealthy
		s.GoneMS = 0
	}
	if last := seen.Last.TLS; s.ClusterTLS.Until.IsZero() &&
		(s.ClusterTLS.Mode == "" || s.ClusterTLS.Mode == last.Mode) {
		s.ClusterTLS = last
	}
	if s.Health == api.HealthHealthy && seen.Stats.Unready != "" {
		s.Health = api.Health(seen.Stats.Unready)
	}
	return s
}

// conflictsOf converts the registry's address conflicts for the status.
func conflictsOf(s *fsm.State) []api.Conflict {
	all := []api.Conflict{}
	for _, c := range s.Conflicts() {
		conflict := api.Conflict{Producer: c.Producer.String()}
		for _, claim := range c.Claims {
			rep, _ := s.Replica(claim.Session.Replica)
			conflict.Claims = append(conflict.Claims, api.Claim{
				Hostname:      claim.Info.Hostname,
				RemoteAddress: claim.Info.RemoteAddress,
				Replica:       rep.Name,
			})
		}
		all = append(all, conflict)
	}
	return all
}

// registryStatus summarizes a state for the status.
func registryStatus(s *fsm.State, c fsm.Counts) api.RegistryStatus {
	return api.RegistryStatus{
		Conflicts:   conflictsOf(s),
		Index:       s.Index(),
		Fingerprint: s.Fingerprint().String(),
		Topics:      c.Topics,
		Channels:    c.Channels,
		Producers:   c.Producers,
		Sessions:    c.Sessions,
		Orphans:     c.Orphans,
		Tombstones:  c.Tombstones,
		EntryFormat: s.Format(),
		LogLevel:    s.Format(),
	}
}
