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
		Short: "Show one replica, and the members of its cluster",
		Long: `status shows the replica that answers, and then the members of its cluster, as 'lookupctl members'
does. It works without a leader. Some of its words:

    session           the connection of an nsqd to a replica
    orphan            a session that was interrupted because its replica was lost; its nsqd stays
                      listed for a while, so that it can connect to another replica
    change pending    a change of this replica that is not in the registry yet
    overlay           with -without-quorum=overlay and without a majority: lookups include the
                      changes that are pending
    fingerprint       a checksum of the registry, the same on all replicas at the same log index
    divergence        a time when the registry differed from the leader's; any is a fault

-o json prints the replica's own answer to GET /cluster/status.`,
		Example: `  lookupctl status
  lookupctl --addr lookup2 -o json status | jq .registry.fingerprint`,
		RunE: p.online(p.status),
	}
}

func (p *program) membersCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "members",
		Short: "Show the role and health of all replicas",
		Long: `members shows all replicas of the cluster as the replica that answers sees them now. It works
without a leader. Below the table it says what is wrong in the cluster, why that matters, and what to
do. The last line says whether changes go on, and how many more voters may fail.

ROLE is one of these:

    leader    it leads the cluster
    voter     it votes
    joining   it is new, and does not vote yet
    reader    it was started with -reader, and never votes
    none      it is not part of the cluster

HEALTH is healthy, the reason for which the replica is not ready, or one of these:

    gone              its process has ended, or it has been silent for ten seconds
    does not answer   it may only be paused or cut off
    not in gossip     it answers only at its cluster port
    not seen          it has never answered

After that, HEALTH shows the divergences of the replica, if there are any. They are a fault: see
'lookupctl status --help'. On a slow disk it also shows how long a write takes.

BEHIND is the number of log entries that the replica still lacks. GONE SINCE is the time since it
stopped answering.`,
		Example: `  lookupctl members
  lookupctl -o json members | jq -r '.members[] | select(.alive | not) | .name'   # the dead replicas`,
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
		pg.fact("Leader", bad, "none is known")
	} else {
		pg.fact("Leader", plain, "%s, in term %d%s", s.Leader, s.Term, caughtUp(s))
	}
	if s.Ready {
		pg.fact("Ready", good, "yes")
	} else {
		pg.fact("Ready", bad, "no: %s", orDash(s.Reason))
	}
	if s.Registry.Overlay {
		pg.fact("Overlay", bad, "lookups here include %s that no majority has committed",
			findings.Count(s.Registry.Pending, "change"))
	}
	if s.WaitingFor != "" {
		pg.fact("Waiting for", bad, "%s", s.WaitingFor)
	}
	r := s.Registry
	format := ""
	// Release 0.1.0 does not report a log format.
	if r.LogLevel > 0 {
		format = fmt.Sprintf(", entries of format %d", r.LogLevel)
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
		"the nsqds on %s have the same address %s, so consumers find only one of them: give each its own -broadcast-address",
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
	rows := [][]cell{head("NAME", "ROLE", "HEALTH", "APPLIED", "BEHIND", "VERSION", "TCP", "HTTP", "GONE SINCE")}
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
		health += ", a write takes " + millis(m.WriteMS).String()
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
	return s.Name + " is part of no cluster: " + s.WaitingFor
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
