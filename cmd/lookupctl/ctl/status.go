package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func (p *program) statusCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the status of a replica and its cluster",
		Long: `status shows the state of the replica that responds, followed by the output of
'lookupctl members'. It works without a leader. The output uses these terms:

    session          a connection from an nsqd to a replica
    orphan           a session whose replica was lost; the nsqd stays listed for
                     a grace period, so that it can connect to another replica
    pending change   a change that this replica accepted but has not applied yet
    overlay          the cluster has no quorum, and lookups on this replica
                     include its pending changes (-without-quorum=overlay)
    fingerprint      a checksum of the registry; it is the same on all replicas
                     at the same log index
    divergence       a time when the registry differed from the leader's, which
                     should never happen

With -o json, status prints the response to GET /cluster/status unchanged.`,
		Example: `  lookupctl status
  lookupctl --addr lookup2 -o json status | jq .registry.fingerprint`,
		RunE: p.online(p.status),
	}
}

func (p *program) membersCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "members",
		Short: "Show the role and health of each replica",
		Long: `members lists the replicas of the cluster, as seen by the replica that responds.
It works without a leader. Below the table, it lists each problem with its
impact and its fix. The last line shows whether the cluster accepts writes and
how many more voters can fail.

ROLE is one of:

    leader    the Raft leader
    voter     a follower that votes
    joining   a new replica that does not vote yet
    reader    a replica started with -reader, which never votes
    none      not a member of the cluster

HEALTH is "healthy", the reason why the replica is not ready, or one of:

    gone              it has exited, or has been silent for ten seconds
    does not answer   it is not responding, but may only be paused or partitioned
    not in gossip     it responds on its cluster port, but not to gossip
    not seen          it has never responded

HEALTH also shows any divergences (see 'lookupctl status --help') and, if the
disk is slow, its write latency.

BEHIND is the number of log entries that the replica has yet to apply. DOWN FOR
is the time since it stopped responding.`,
		Example: `  lookupctl members
  lookupctl -o json members | jq -r '.members[] | select(.alive | not) | .name'   # list dead replicas`,
		RunE: p.online(p.members),
	}
}

func (p *program) status(ctx context.Context, _ []string) error {
	if p.flags.output == "json" {
		var answer json.RawMessage
		if err := p.client.get(ctx, statusPath, nil, &answer); err != nil {
			return err
		}
		return p.print(append(answer, '\n'))
	}
	s, err := p.client.status(ctx)
	if err != nil {
		return err
	}
	pg := &page{color: p.color}
	writeStatus(pg, s)
	pg.line("")
	p.writeMembers(pg, s)
	return p.print(pg.Bytes())
}

// look returns green for a good value and red for a bad one.
func look(isGood bool) style {
	if isGood {
		return good
	}
	return bad
}

func writeStatus(pg *page, s *api.Status) {
	pg.fact("Name", plain, "%s (id %s, version %s)", s.Name, s.ID, orDash(s.Version))
	pg.fact("Cluster", plain, "%s", orDash(s.ClusterID))
	pg.fact("Role", plain, "%s", s.Role)
	if s.Leader == "" {
		pg.fact("Leader", bad, "none")
	} else {
		pg.fact("Leader", plain, "%s, in term %d%s", s.Leader, s.Term, caughtUp(s))
	}
	if s.Ready {
		pg.fact("Ready", good, "yes")
	} else {
		pg.fact("Ready", bad, "no: %s", orDash(s.Reason))
	}
	if s.Registry.Overlay {
		pg.fact("Overlay", bad, "lookups on this replica include %s not yet committed by a quorum",
			findings.Count(s.Registry.Pending, "change"))
	}
	if s.WaitingFor != "" {
		pg.fact("Waiting for", bad, "%s", s.WaitingFor)
	}
	r := s.Registry
	format := ""
	// Release 0.1.0 does not report a log format.
	if r.LogLevel > 0 {
		format = fmt.Sprintf(", entry format %d", r.LogLevel)
	}
	pg.fact("Log", plain, "committed up to %d, applied up to %d%s", s.CommitIndex, s.AppliedIndex, format)
	pg.fact("Registry", plain, "%s, %s, %s from %s",
		findings.Count(r.Topics, "topic"), findings.Count(r.Channels, "channel"),
		findings.Count(r.Producers, "producer"), findings.Count(r.Sessions, "session"))
	pg.fact("", plain, "%s, %s, %s pending",
		findings.Count(r.Orphans, "orphan"), findings.Count(r.Tombstones, "tombstone"),
		findings.Count(r.Pending, "change"))
	pg.fact("Fingerprint", look(s.Divergences == 0), "%s at %d, %s",
		orDash(r.Fingerprint), r.Index, findings.Count(int(s.Divergences), "divergence"))
	pg.fact("Addresses", plain, "nsqd %s, HTTP %s", orDash(s.Addresses.TCP), orDash(s.Addresses.HTTP))
	pg.fact("", plain, "cluster %s, gossip %s", orDash(s.Addresses.Cluster), orDash(s.Addresses.Gossip))
}

// conflict describes several nsqds that advertise the same address, and how to fix that.
func conflict(c api.Conflict) string {
	var machines []string
	for _, claim := range c.Claims {
		machines = append(machines,
			fmt.Sprintf("%s (%s, at %s)", orDash(claim.Hostname), claim.RemoteAddress, claim.Replica))
	}
	return fmt.Sprintf(
		"the nsqds on %s advertise the same address %s, so consumers find only one of them; give each its own -broadcast-address",
		strings.Join(machines, " and "), c.Producer)
}

func caughtUp(s *api.Status) string {
	switch {
	case s.Role == api.RoleLeader:
		return ""
	case s.LastContactMS < 0:
		return ", not caught up yet"
	}
	return ", caught up " + humanDuration(millis(s.LastContactMS)) + " ago"
}

func (p *program) members(ctx context.Context, _ []string) error {
	s, err := p.client.status(ctx)
	if err != nil {
		return err
	}
	document := Members{
		Asked:       s.Name,
		Leader:      s.Leader,
		Term:        s.Term,
		CommitIndex: s.CommitIndex,
		Voters:      s.Voting.Voters,
		VotersAlive: votersAlive(s),
		Quorum:      s.Voting.Needed,
		MayFail:     s.Voting.MayFail,
		Members:     s.Members,
		Findings:    s.Findings,
	}
	return p.show(document, func(pg *page) { p.writeMembers(pg, s) })
}

func (p *program) writeMembers(pg *page, s *api.Status) {
	rows := [][]cell{head("NAME", "ROLE", "HEALTH", "APPLIED", "BEHIND", "VERSION", "TCP", "HTTP", "DOWN FOR")}
	for _, m := range s.Members {
		rows = append(rows, memberRow(m, findingsAbout(s, m)))
	}
	pg.table(rows)
	pg.line("")
	for _, f := range s.Findings {
		p.writeFinding(pg, f)
		pg.line("")
	}
	pg.line("%s. %s", s.Summary.Title, s.Summary.Text)
}

// findingsAbout returns the problems and warnings that name a member.
func findingsAbout(s *api.Status, m api.Member) []api.Finding {
	return slices.DeleteFunc(findings.WithoutNotes(s.Findings), func(f api.Finding) bool {
		return !slices.Contains(f.Where, m.Name)
	})
}

func memberRow(m api.Member, about []api.Finding) []cell {
	applied, behind, gone := "-", "-", "-"
	if m.AppliedIndex > 0 {
		applied, behind = strconv.FormatUint(m.AppliedIndex, 10), strconv.FormatUint(m.Lag, 10)
	}
	if m.GoneMS > 0 {
		gone = humanDuration(millis(m.GoneMS))
	}
	health := orDash(m.Health)
	if m.Leaving && m.Role != api.RoleNone {
		health += ", leaving"
	}
	if m.Divergences > 0 {
		health += ", " + findings.Count(int(m.Divergences), "divergence")
	}
	if slices.ContainsFunc(about, func(f api.Finding) bool { return f.Kind == findings.SlowDisk }) {
		health += ", disk write took " + millis(m.WriteMS).String()
	}
	row := cells(m.Name, string(m.Role), health, applied, behind, orDash(m.Version), orDash(m.Addresses.TCP),
		orDash(m.Addresses.HTTP), gone)
	row[2].style = look(m.Alive && m.Health == api.HealthHealthy && len(about) == 0)
	if m.Role == api.RoleLeader {
		row[1].style = bold
	}
	return row
}

func memberNames(members []api.Member) []string {
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}

// votersAlive counts the voters that are responding.
func votersAlive(s *api.Status) (alive int) {
	for _, m := range s.Members {
		if m.Alive && (m.Role == api.RoleLeader || m.Role == api.RoleVoter) {
			alive++
		}
	}
	return alive
}

// notInCluster describes what a replica that is not in a cluster is waiting for. It returns "" for
// a member.
func notInCluster(s *api.Status) string {
	if s.Role != api.RoleNone || s.WaitingFor == "" {
		return ""
	}
	return s.Name + " is not in a cluster: " + s.WaitingFor
}

// whyNot explains why the cluster cannot accept writes and how to fix that. It returns "" if there
// is a leader or no known cause.
func whyNot(s *api.Status) string {
	if s.Leader != "" || len(findings.WithoutNotes(s.Findings)) == 0 {
		return ""
	}
	f := s.Findings[0]
	return fmt.Sprintf("%s: %s; %s", f.What, f.Why, f.Do)
}
