package ctl

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

func (p *program) leaveCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Remove a running replica from its cluster",
		Long: `leave removes the replica at --addr from its cluster. If the replica is the
leader, it transfers leadership first. Its nsqds move to the other replicas.
leave waits until the replica has left, and lists the remaining members. The
replica is then empty, and you can stop it or join it to a cluster.

The request is rejected, and nothing changes, if the remaining replicas would
have no quorum. With --force, leave first removes dead voters and prints each
one.`,
		Example: `  lookupctl --addr lookup2 leave   # lookup2 leaves its cluster`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			return p.leave(ctx, force)
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove dead voters first if that is needed to keep quorum")
	return cmd
}

func (p *program) leave(ctx context.Context, force bool) error {
	ctx, cancel := context.WithTimeout(ctx, p.flags.longTimeout)
	defer cancel()
	before, answer, err := p.move(ctx, "leave", params("force", forced(force)))
	if err != nil {
		return err
	}
	for _, removed := range answer.Removed {
		p.note("removed dead replica %s", removed)
	}
	p.note("%s is leaving", before.Name)
	// The replica restarts without a cluster, so wait for that.
	_, err = p.pollUntil(ctx, "left", before, func(s *api.Status) (string, error) {
		if s.Role == api.RoleNone || s.ID != before.ID {
			return "", nil
		}
		return "its role is still " + string(s.Role), nil
	})
	if err != nil {
		return err
	}
	left := Left{Name: before.Name, ID: before.ID, Removed: answer.Removed}
	left.Remain, left.SeenOut = p.remainingMembers(ctx, before)
	left.Remain = slices.DeleteFunc(left.Remain, func(m api.Member) bool {
		return slices.Contains(left.Removed, api.RemovedReplica{Name: m.Name, ID: m.ID})
	})
	return p.show(left, func(pg *page) {
		pg.line("%s has left cluster %s", left.Name, orDash(before.ClusterID))
		if !left.SeenOut {
			pg.line("The remaining replicas are unreachable from this machine. Their last known state was:")
		}
		rows := [][]cell{head("REMAINS", "ROLE", "HEALTH", "HTTP")}
		for _, m := range left.Remain {
			rows = append(rows, cells(m.Name, string(m.Role), orDash(m.Health), orDash(m.Addresses.HTTP)))
		}
		pg.table(rows)
	})
}

const (
	remainTries = 10
	// remainWait is the timeout of a request to one of the remaining replicas.
	remainWait = 2 * time.Second
)

// remainingMembers polls the other members until one confirms that the replica has left. If none
// does, it returns the other members as they were before the leave, and false.
func (p *program) remainingMembers(ctx context.Context, before *api.Status) ([]api.Member, bool) {
	isOut := func(m api.Member) bool { return m.ID == before.ID || m.Role == api.RoleNone }
	remain := slices.DeleteFunc(before.Members, isOut)
	var bases []string
	for _, m := range remain {
		if m.Alive && m.Addresses.HTTP != "" {
			bases = append(bases, schemeOf(p.client.serving())+"://"+m.Addresses.HTTP)
		}
	}
	others := p.client.forReplicas(min(remainWait, p.flags.timeout), bases...)
	for range remainTries {
		s, err := others.status(ctx)
		if err != nil {
			break
		}
		if !slices.ContainsFunc(s.Members, func(m api.Member) bool { return m.ID == before.ID && m.Role != api.RoleNone }) {
			return slices.DeleteFunc(s.Members, isOut), true
		}
		if !await.Sleep(ctx, p.pollEvery) {
			break
		}
	}
	return remain, false
}

// forced returns the value for the force query parameter.
func forced(force bool) string {
	if force {
		return "true"
	}
	return ""
}

func (p *program) removeCommand() *cobra.Command {
	var force bool
	var id string
	cmd := &cobra.Command{
		Use:   "remove [NAME]",
		Short: "Remove a dead replica from the cluster",
		Long: `remove removes one dead replica from the cluster, so that it no longer counts
toward quorum. For example, a cluster with two of five voters dead cannot
tolerate another failure. After you remove both, the remaining three can
tolerate one.

remove does not remove a live replica; use 'lookupctl leave' for that. You do
not need it to replace a dead machine, because the new replica takes the dead
one's place automatically.`,
		Example: `  lookupctl remove lookup3
  lookupctl remove --id 3f9c2a7d5e81b604   # if two replicas have the same name`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			return p.remove(ctx, strings.Join(args, ""), id, force)
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "no effect; accepted for compatibility")
	cmd.Flags().StringVar(&id, "id", "", "remove the replica with this `id`")
	return cmd
}

func (p *program) remove(ctx context.Context, name, id string, force bool) error {
	if name == "" && id == "" {
		return usagef("remove requires NAME or --id")
	}
	var t adminAnswer
	query := params("name", name, "id", id, "force", forced(force))
	if err := p.client.do(ctx, http.MethodPost, "/cluster/remove", query, &t); err != nil {
		return err
	}
	if nsqds, err := p.client.nsqds(ctx); err == nil && len(nsqds) > 0 {
		p.note("nsqds may still list the removed replica as a lookupd; to update them, run: %s",
			strings.Trim(p.asTyped("`lookupctl enroll --all`"), "`"))
	}
	return p.show(Removed{name, t.ID}, func(pg *page) {
		if name != "" {
			name += " "
		}
		pg.line("removed %s(id %s)", name, orDash(t.ID))
	})
}

func (p *program) transferCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "transfer [NAME]",
		Short: "Transfer leadership to another replica",
		Long: `transfer hands leadership to the voter NAME, or to the most suitable voter if
you omit NAME. Run it before you stop the leader, so that the cluster does not
have to wait for an election. It takes well under a second.`,
		Example: `  lookupctl transfer           # to the most suitable voter
  lookupctl transfer lookup2`,
		RunE: p.online(p.transfer),
	}
}

func (p *program) transfer(ctx context.Context, args []string) error {
	var t adminAnswer
	if err := p.client.do(ctx, http.MethodPost, "/cluster/transfer", params("name", strings.Join(args, "")),
		&t); err != nil {
		return err
	}
	return p.show(Transferred{t.Leader}, func(pg *page) { pg.line("%s is now the leader", orDash(t.Leader)) })
}
