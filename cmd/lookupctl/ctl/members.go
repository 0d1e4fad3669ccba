package ctl

import (
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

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

func (p *program) members(ctx context.Context, _ []string) error {
	defer p.warnIfPartial()
	s, err := p.client.Status(ctx)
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
	return p.out.Show(document, func(pg *output.Page) { p.writeMembers(pg, s) })
}

func (p *program) writeMembers(pg *output.Page, s *api.Status) {
	rows := [][]output.Cell{output.Head("NAME", "ROLE", "HEALTH", "APPLIED", "BEHIND", "VERSION", "TCP", "HTTP",
		"DOWN FOR")}
	for _, m := range s.Members {
		rows = append(rows, memberRow(m, findingsAbout(s, m)))
	}
	pg.Table(rows, "TCP", "APPLIED", "VERSION", "HTTP")
	pg.Line("")
	for _, f := range s.Findings {
		p.writeFinding(pg, f)
		pg.Line("")
	}
	pg.Paragraph("%s. %s", s.Summary.Title, s.Summary.Text)
}

// findingsAbout returns the problems and warnings that name a member.
func findingsAbout(s *api.Status, m api.Member) []api.Finding {
	return slices.DeleteFunc(findings.WithoutNotes(s.Findings), func(f api.Finding) bool {
		return !slices.Contains(f.Where, m.Name)
	})
}

func memberRow(m api.Member, about []api.Finding) []output.Cell {
	applied, behind, gone := "-", "-", "-"
	if m.AppliedIndex > 0 {
		applied, behind = strconv.FormatUint(m.AppliedIndex, 10), strconv.FormatUint(m.Lag, 10)
	}
	if m.GoneMS > 0 {
		gone = output.HumanDuration(millis(m.GoneMS))
	}
	health := output.OrDash(m.Health)
	if m.Leaving && m.Role != api.RoleNone {
		health += ", leaving"
	}
	if m.Divergences > 0 {
		health += ", " + findings.Count(int(m.Divergences), "divergence")
	}
	if slices.ContainsFunc(about, func(f api.Finding) bool { return f.Kind == diag.SlowDisk }) {
		health += ", disk write took " + millis(m.WriteMS).String()
	}
	row := output.Cells(findings.DisplayName(m), string(m.Role), health, applied, behind, output.OrDash(m.Version),
		output.OrDash(m.Addresses.TCP),
		output.OrDash(m.Addresses.HTTP), gone)
	row[2].Style = output.GoodOrBad(m.Alive && m.Health == api.HealthHealthy && len(about) == 0)
	if m.Role == api.RoleLeader {
		row[1].Style = output.Bold
	}
	return row
}

// votersAlive counts the voters that are responding.
func votersAlive(s *api.Status) (alive int) {
	for _, m := range s.Members {
		if m.Alive && m.Role.Votes() {
			alive++
		}
	}
	return alive
}

func memberNames(members []api.Member) []string {
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}
