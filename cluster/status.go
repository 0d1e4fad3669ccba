package cluster

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/cluster/internal/measure"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Status returns the status of this replica and of its cluster. It asks the other replicas, and blocks until they have
// answered, the context ends, or half a second is over. Concurrent calls share the answers. If Registry.Pending is 0,
// the registry and the applied index in the result include every change that was requested from this replica before the
// call.
func (r *Replica) Status(ctx context.Context) api.Status {
	pending := r.journal.Length() // before the registry, which may only be newer
	ready, reason := r.Ready()
	if pending > 0 && r.view.Data.Cluster() == "" {
		pending-- // without a cluster, the replica's own first change waits too, and no client has requested it
	}
	if ready {
		reason = ""
	}
	state := r.view.Registry.State()
	s := api.Status{
		Name:      r.view.Data.Name,
		ID:        r.view.Data.ID,
		Version:   r.cfg.Version,
		ClusterID: r.view.Data.Cluster(),
		Role:      api.Role(r.view.Role(r.view.Data.ID)),
		Reader:    r.cfg.Reader,
		Term:      r.view.Raft.CurrentTerm(),
		Ready:     ready,
		Reason:    reason,
		Progress: api.Progress{
			CommitIndex:   r.view.Raft.CommitIndex(),
			AppliedIndex:  r.network.own.appliedIndex(),
			LastContactMS: r.network.own.lastContactMS(),
		},
		Incarnation: r.journal.Incarnation(),
		Divergences: r.dispatcher.divergences.Load(),
		Addresses:   r.Addresses(),
		Registry:    registryStatus(state),
	}
	seen := r.view.Survey(ctx)
	if own, listed := seen[s.ID]; listed {
		own.Stats = statsOf(r)
		seen[s.ID] = own
	}
	s.Members = r.memberStatus(seen)
	s.Registry.Pending, s.Registry.Overlay = pending, r.overlay.On()
	s.WaitingFor = r.membership.WaitingFor()
	s.Replaces = r.Migration().Replaces()
	if term := r.view.Term(); term.HasLeader() {
		s.Leader = r.view.NameOf(term.Leader)
	} else {
		s.LeaderlessMS = max(1, time.Since(term.Since).Milliseconds())
	}
	r.watcher.Judge(&s, state, seen)
	r.cfg.Errors.Discount(s.Findings)
	return s
}

// RegisterMetrics adds the metrics of a replica to a registry.
func RegisterMetrics(to prometheus.Registerer, r *Replica) {
	r.measures.Register(to, measure.Replica{
		View:        r.view,
		Findings:    r.watcher.Findings,
		MayFail:     r.watcher.MayFail,
		Gone:        r.watcher.Gone,
		LongestGone: r.watcher.LongestGone,
		Pending:     r.journal.Length,
		Age:         r.reads.Age,
		Started:     r.reads.Started,
		Overlay:     r.overlay.On,
		Ready:       func() bool { ok, _ := r.Ready(); return ok },
	})
}

// Addresses returns the addresses of this replica for other replicas and for clients.
func (r *Replica) Addresses() api.Addresses {
	return r.announcer.meta().Addresses(r.view.Gossip.Address)
}

// Position returns the index of the last applied entry, and the id of the cluster and the name of the leader, "" for
// none. lastContact is how long ago this replica was last known to have applied all that was committed. It is negative
// if that has not happened since the start. Position does not block.
func (r *Replica) Position() (applied uint64, cluster, leader string, lastContact time.Duration) {
	if term := r.view.Term(); term.HasLeader() {
		leader = r.view.NameOf(term.Leader)
	}
	return r.view.Applied.Load(), r.view.Data.Cluster(), leader, r.reads.Age()
}

// memberStatus returns the status of Raft's servers and of the other replicas that gossip reports, sorted by name.
func (r *Replica) memberStatus(survey map[string]peers.Seen) []api.Member {
	var all []api.Member
	newest := r.view.Raft.CommitIndex()
	for id, seen := range survey {
		m := r.memberOf(id, seen)
		if _, added := r.view.Registry.Head().Replica(id); isOver(m, seen.Liveness, added) {
			continue
		}
		newest = max(newest, m.AppliedIndex)
		all = append(all, m)
	}
	for i := range all {
		if m := &all[i]; m.AppliedIndex > 0 {
			m.Lag = newest - m.AppliedIndex
		}
		all[i].CannotLead = findings.CannotLead(all[i])
	}
	slices.SortFunc(all, func(a, b api.Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return all
}

// isOver reports whether a replica was removed, or was never part of the cluster and is dead. added
// means that it was part of it. After a removal, gossip may believe for some seconds that the
// replica lives.
func isOver(m api.Member, seen peers.Liveness, added bool) bool {
	return m.Role == api.RoleNone && seen.State != peers.Alive &&
		(added || seen.State == peers.Dead && m.Health == seen.Health)
}

// memberOf returns the status of a replica. seen is the result of the last probe.
func (r *Replica) memberOf(id string, seen peers.Seen) api.Member {
	known := r.view.Port.Book.Get(id)
	s := api.Member{
		Name:          r.view.NameOf(id),
		ID:            id,
		Role:          r.view.Role(id),
		Alive:         seen.State == peers.Alive,
		Health:        seen.Health,
		AppliedIndex:  seen.Stats.AppliedIndex,
		LastContactMS: -1,
		Version:       known.Version,
		EntryFormat:   known.Format,
		LogLevel:      known.Format,
		Addresses:     known.LastKnown(),
		LedMS:         seen.Stats.LedMS,
		ClusterTLS:    seen.Stats.TLS,
		Key:           seen.Stats.Key,
		Fitness:       api.Fitness{WriteMS: seen.Stats.WriteMS, RoundTripMS: roundedUp(r.view.Port.Book.RoundTrip(id))},
	}
	s.WithoutQuorum = seen.Stats.Report.WithoutQuorum
	s.LookupsFail = seen.Stats.Report.LookupsFail
	s.ClientTLS = seen.Stats.Report.ClientTLS
	if s.AppliedIndex > 0 {
		s.LastContactMS, s.Divergences = seen.Stats.LastContactMS, seen.Stats.Divergences
	}
	if s.ClusterTLS.Mode == "" && known.Format > 0 { // it has told what it speaks
		s.ClusterTLS.Mode = api.TLSMode(known.TLS.String())
	}
	if !seen.Since.IsZero() {
		s.GoneMS = max(1, time.Since(seen.Since).Milliseconds())
	}
	if m, gossiped := r.view.Members.Get(id); gossiped {
		s.Name, s.Addresses, s.Leaving = m.Name, m.Addresses(m.Gossip), m.Left
		if m.Alive && !m.IsOf(r.view.ClusterID()) {
			s.Alive, s.Health, s.GoneMS = false, api.HealthOtherCluster, 0
		}
	}
	if seen.State != peers.Alive && seen.Stats.ID != "" { // only this replica does not reach it
		s.Alive, s.Health, s.GoneMS = true, api.HealthHealthy, 0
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

// conflictsOf returns the conflicts for the status.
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

// registryStatus returns the numbers of a state for the status.
func registryStatus(s *fsm.State) api.RegistryStatus {
	c := s.Counts()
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

// own says how this replica does. It implements peers.Own.
type own struct {
	*servers.Configuration
	data        *storage.DataPath
	log         raft.LogStore
	raft        *raft.Raft
	leadership  *servers.Leadership
	applied     *await.Progress
	divergences *atomic.Int64
	reads       *reads.Reads
	port        *wire.Port
	transport   *wire.Transport
}

// ClusterID implements peers.Own.
func (o *own) ClusterID() string { return o.data.Cluster() }

// Stats implements peers.Own.
func (o *own) Stats() peers.Stats {
	term, cluster := o.leadership.Now(), o.data.Cluster()
	led, _ := term.Established()
	lastTerm, _ := strconv.ParseUint(o.raft.Stats()["last_log_term"], 10, 64)
	return peers.Stats{
		ID:            o.data.ID,
		Cluster:       cluster,
		HasState:      cluster != "",
		LastIndex:     o.raft.LastIndex(),
		LastTerm:      lastTerm,
		AppliedIndex:  o.appliedIndex(),
		LastContactMS: o.lastContactMS(),
		Leader:        term.Own,
		LedMS:         led.Milliseconds(),
		Divergences:   o.divergences.Load(),
		WriteMS:       o.transport.Disk.WriteTime().Milliseconds(),
		TLS:           o.port.DescribeTLS(),
		Key:           o.port.Keys.Get(cluster).Members.Used(),
	}
}

// lastContactMS returns how many milliseconds ago this replica was last known to have applied all that was committed.
// It returns -1 if that has not happened since its start.
func (o *own) lastContactMS() int64 {
	if age := o.reads.Age(); age >= 0 {
		return age.Milliseconds()
	}
	return -1
}

// appliedIndex returns the index of the last log entry that the registry has applied. Raft's own AppliedIndex may be
// ahead of it, because Raft counts an entry as soon as it has queued it for the state machine.
func (o *own) appliedIndex() uint64 {
	return appliedIndex(o.raft.AppliedIndex(), o.applied.Load(), o.log.GetLog)
}

// appliedIndex returns queued, the index up to which Raft has queued entries for the state machine,
// if all of them are applied. Those after applied, the last that the state machine got, are Raft's
// own then. Otherwise it returns applied.
func appliedIndex(queued, applied uint64, read func(index uint64, entry *raft.Log) error) uint64 {
	for i := queued; i > applied; i-- {
		var entry raft.Log
		if err := read(i, &entry); err != nil || entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			return applied
		}
	}
	return max(queued, applied)
}

// statsOf returns what a replica tells others about itself.
func statsOf(r *Replica) peers.Stats {
	s := r.network.own.Stats()
	ready, fault, reason := readinessOf(r)
	if !ready {
		s.Unready = reason
	}
	s.Report = r.reporter.Report()
	s.Report.Fault = fault
	s.Report.Conditions = append(r.cfg.Conditions.Active(), r.cfg.Errors.Repeated()...)
	s.Report.WithoutQuorum = api.WithoutQuorumServe
	if r.cfg.Limits.Overlay {
		s.Report.WithoutQuorum = api.WithoutQuorumOverlay
	}
	s.Report.LookupsFail = lookupsFail(r)
	if r.cfg.TLS != nil {
		s.Report.ClusterFrom = r.cfg.TLS.Leaf().NotBefore
	}
	s.RaftTimeoutMS, s.RoundTripsMS = r.cfg.RaftTimeout.Milliseconds(), make(map[string]int64)
	if time.Since(r.reads.Started) < busyStart {
		return s
	}
	for _, id := range r.view.Listed() {
		if ms := roundedUp(r.view.Port.Book.RoundTrip(id)); ms > 0 {
			s.RoundTripsMS[id] = ms
		}
	}
	return s
}

// lookupsFail reports whether the replica rejects lookups at its default consistency level.
func lookupsFail(r *Replica) bool {
	if r.cfg.ReadsNeedLeader {
		return !r.view.Term().HasLeader()
	}
	return r.journal.Applied.Load() == 0
}

// busyStart is how long a replica tells no round trips after its start. A process that starts takes
// longer to answer than its links.
const busyStart = 10 * time.Second

// roundedUp returns a duration in milliseconds, which is 0 only for 0.
func roundedUp(d time.Duration) int64 { return int64((d + time.Millisecond - 1) / time.Millisecond) }
