package ctl

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

func (p *program) leaveCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Remove a running replica from its cluster",
		Long: `leave removes the replica at --addr from its cluster. If the replica is the
leader, it transfers leadership first. Its nsqds move to the other replicas.
leave waits until the replica has left, and lists the remaining members. The
replica is then empty, and you can stop it or join it to a cluster. If leave
loses contact with a replica that has confirmed the request, as it can through
a tunnel, it says so after a few seconds and still succeeds.

--addr must lead to one replica. leave refuses a list, a DNS name of several
replicas, and a load balancer, unless that pins each client to one replica.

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
	before, response, err := p.changeMembership(ctx, "leave", client.Params("force", forceParam(force)))
	if err != nil {
		return err
	}
	for _, removed := range response.Removed {
		p.out.Note("removed dead replica %s", removed)
	}
	p.out.Note("%s is leaving", before.Name)
	// Wait until the replica has restarted without a cluster.
	restarting := false
	_, err = p.pollUntil(ctx, "left", before, func(s *api.Status) (string, error) {
		if s.Role != api.RoleNone && s.ID == before.ID {
			return "its role is still " + string(s.Role), nil
		}
		// The role changes before the replica closes its ports. With a slow disk, it then serves HTTP
		// before gossip starts, and until then a join is rejected.
		hasOldData := s.ID == before.ID && s.ClusterID != ""
		isOpening := s.Addresses.Gossip == "" && before.Addresses.Gossip != ""
		if restarting = hasOldData || isOpening; restarting {
			return "it is restarting", nil
		}
		return "", nil
	})
	if errors.Is(err, errLostContact) && !errors.Is(ctx.Err(), context.Canceled) {
		// The replica responds only once it has been removed, and has stored that.
		p.out.Note("%v; it has left, but lookupctl could not confirm that it is empty and ready to join again", err)
	} else if restarting && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		p.out.Note("%s has left, but cannot join again until it has reopened its data path; check its disk",
			before.Name)
	} else if err != nil {
		return err
	}
	left := Left{Name: before.Name, ID: before.ID, Removed: response.Removed}
	left.Remain, left.SeenOut = p.remainingMembers(ctx, before)
	left.Remain = slices.DeleteFunc(left.Remain, func(m api.Member) bool {
		return slices.Contains(left.Removed, api.RemovedReplica{Name: m.Name, ID: m.ID})
	})
	return p.out.Show(left, func(pg *output.Page) {
		pg.Line("%s has left cluster %s", left.Name, output.OrDash(before.ClusterID))
		if !left.SeenOut {
			pg.Line("The remaining replicas are unreachable from this machine. Their last known state was:")
		}
		rows := [][]output.Cell{output.Head("REMAINS", "ROLE", "HEALTH", "HTTP")}
		for _, m := range left.Remain {
			rows = append(rows, output.Cells(m.Name, string(m.Role), output.OrDash(m.Health),
				output.OrDash(m.Addresses.HTTP)))
		}
		pg.Table(rows)
	})
}

const (
	remainTries = 10
	// remainWait is the timeout of a request to one of the remaining replicas.
	remainWait = 2 * time.Second
)

// remainingMembers polls the other members until one confirms that the replica has left, and
// returns the new member list and true. Without a confirmation, it returns the old member list
// minus this replica, and false.
func (p *program) remainingMembers(ctx context.Context, before *api.Status) ([]api.Member, bool) {
	isOut := func(m api.Member) bool { return m.ID == before.ID || m.Role == api.RoleNone }
	remain := slices.DeleteFunc(before.Members, isOut)
	var bases []string
	for _, m := range remain {
		if m.Alive && m.Addresses.HTTP != "" {
			bases = append(bases, schemeOf(p.client.Serving())+"://"+m.Addresses.HTTP)
		}
	}
	others := p.client.WithAddrs(min(remainWait, p.flags.timeout), bases...)
	for range remainTries {
		s, err := others.Status(ctx)
		if err != nil {
			break
		}
		if !slices.ContainsFunc(s.Members, func(m api.Member) bool {
			return m.ID == before.ID && m.Role != api.RoleNone
		}) {
			return slices.DeleteFunc(s.Members, isOut), true
		}
		if !await.Sleep(ctx, p.pollEvery) {
			break
		}
	}
	return remain, false
}
