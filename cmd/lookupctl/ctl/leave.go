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
		Short: "Make a running replica leave its cluster",
		Long: `leave takes the replica at --addr out of its cluster. If the replica leads, it first hands over
leadership. Its nsqds move to the other replicas. leave waits until the replica is out, and shows
the remaining ones. The replica is then empty: stop it, or make it join a cluster again.

The replica refuses to leave if the remaining replicas would have no majority. With --force it first
removes dead voters, and prints each one. A leave that is rejected changes nothing.`,
		Example: `  lookupctl --addr lookup2 leave   # lookup2 leaves its cluster`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			return p.leave(ctx, force)
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "first remove dead replicas, if too few would remain")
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
		p.note("removed the dead replica %s", removed)
	}
	p.note("%s is leaving", before.Name)
	// The replica restarts without a cluster, so wait for that.
	_, err = p.pollUntil(ctx, "left", before, func(s *api.Status) (string, error) {
		if s.Role == api.RoleNone || s.ID != before.ID {
			return "", nil
		}
		return "it says that it is still a " + string(s.Role), nil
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
			pg.line("The remaining replicas cannot be reached from here. Before the change they were:")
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
		Long: `remove takes a dead replica out of the cluster, so that it no longer counts as a voter. For example,
with two of five voters dead, losing another one stops the cluster. When the dead ones are removed,
the remaining three can lose one.

A replica that is alive is not removed: use 'lookupctl leave'. To replace a dead machine you need no
remove: the new replica takes the dead one's place. remove never removes a second replica.`,
		Example: `  lookupctl remove lookup3
  lookupctl remove --id 3f9c2a7d5e81b604   # if two replicas have the same name`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			return p.remove(ctx, strings.Join(args, ""), id, force)
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "has no effect: a dead replica can always be removed on its own")
	cmd.Flags().StringVar(&id, "id", "", "remove the replica with this `id`")
	return cmd
}

func (p *program) remove(ctx context.Context, name, id string, force bool) error {
	if name == "" && id == "" {
		return usagef("remove needs NAME or --id")
	}
	var t adminAnswer
	query := params("name", name, "id", id, "force", forced(force))
	if err := p.client.do(ctx, http.MethodPost, "/cluster/remove", query, &t); err != nil {
		return err
	}
	if nsqds, err := p.client.nsqds(ctx); err == nil && len(nsqds) > 0 {
		p.note("nsqds still have it in their lists of lookupds; to give all nsqds the present list: %s",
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
		Short: "Make another replica the leader",
		Long: `transfer makes the voter NAME the leader, or the most suitable voter if no name is given. Use it
before you stop the leader, because it spares the cluster an election. It takes well under a second.`,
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
	return p.show(Transferred{t.Leader}, func(pg *page) { pg.line("%s leads", orDash(t.Leader)) })
}
