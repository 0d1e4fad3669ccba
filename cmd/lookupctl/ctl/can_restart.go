package ctl

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/doctor"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// restartCheck holds the arguments of can-restart.
type restartCheck struct {
	name   string
	single bool
	wait   time.Duration
}

func (p *program) restartCheckCommand() *cobra.Command {
	var check restartCheck
	cmd := &cobra.Command{
		Use:   "can-restart NAME",
		Short: "Check whether a replica is safe to stop",
		Long: `can-restart exits with 0 if the replica NAME is safe to stop: a quorum of
healthy voters would remain, every nsqd is connected to another replica, and
nothing is known that would keep NAME from starting again. Otherwise it prints
the reasons and exits with 1. It changes nothing.

A voter counts as healthy if it could win an election promptly: it is ready, its
log is nearly up to date, its disk completes a write within a second, and no
finding calls that into question, as an expired certificate does.

If no member is named NAME, it can be the first label of exactly one member's
name, such as lookup2 for lookup2.example.com.

During an in-place migration, NAME can be a machine in -join that still runs
nsqlookupd. It is safe to stop when every running replica is a healthy voter and
the cluster has all of its topics, channels and nsqds.

With --wait, can-restart repeats the check until it passes and no replica is
still starting or joining. By default it waits for up to 10 minutes.

If your nsqds use a single address, such as a load balancer, add --single. Each
nsqd then only needs a connection to some replica. The nsqds that are connected
to NAME stay listed, and reconnect within 30 seconds.`,
		Example: `  lookupctl can-restart lookup2
  lookupctl can-restart --wait lookup2   # wait until lookup2 is safe to stop
  lookupctl can-restart --wait=1m raftlookupd-0 --single`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			if check.wait < 0 {
				return usagef("--wait must not be negative")
			}
			check.name = args[0]
			r, err := p.awaitRestartable(ctx, check)
			if err != nil {
				return err
			}
			if p.out.JSON || r.Can {
				err := p.out.Show(r, func(pg *output.Page) { pg.Line("%s", describeRestartable(r)) })
				if err != nil || r.Can {
					return err
				}
			}
			reasons := p.withConnectionFlags(strings.Join(r.Reasons, "; "))
			return fmt.Errorf("%s is not safe to stop: %s", r.Name, reasons)
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&check.single, "single", false,
		"nsqds use a single address, so do not require a connection to another replica")
	f.DurationVar(&check.wait, "wait", 0, "wait up to this `duration` for the replica to become safe to stop")
	f.Lookup("wait").NoOptDefVal = "10m"
	return cmd
}

func describeRestartable(r doctor.Restart) string {
	if len(r.FailedFetches) > 0 {
		return r.Name + " can stop without loss of quorum, but new topics may then miss messages, because " +
			"nsqds could not fetch channels from " + strings.Join(r.FailedFetches, ", ") + ". See lookupctl doctor."
	}
	if r.Leads {
		return r.Name + " is safe to stop. It is the leader, and transfers its leadership when it is stopped cleanly."
	}
	return r.Name + " is safe to stop."
}

// awaitRestartable repeats the check until it passes or check.wait is over, and returns the last
// result. The reason for waiting is printed whenever it changes.
func (p *program) awaitRestartable(ctx context.Context, check restartCheck) (doctor.Restart, error) {
	deadline := time.Now().Add(check.wait)
	var shown string
	for {
		began := time.Now()
		r, err := p.checkRestart(ctx, check)
		if (err == nil && r.Can) || client.IsDenied(err) || ctx.Err() != nil || !time.Now().Before(deadline) {
			return r, err
		}
		reason := strings.Join(r.Reasons, "; ")
		if err != nil {
			reason = err.Error()
			// Through a load balancer, a new connection can avoid a replica that has just left.
			p.client.Close()
		}
		if reason != shown {
			if shown == "" {
				p.out.Note("waiting for up to %s", output.HumanDuration(check.wait))
			}
			shown = reason
			p.out.Note("waiting: %s", p.withConnectionFlags(reason))
		}
		// Reading a large nsqlookupd puts it under load, so pause for at least as long as the check
		// took.
		pause := max(p.pollEvery, time.Since(began))
		if !await.Sleep(ctx, min(pause, time.Until(deadline))) {
			return r, ctx.Err()
		}
	}
}

func (p *program) checkRestart(ctx context.Context, check restartCheck) (doctor.Restart, error) {
	s, err := p.client.Status(ctx)
	if err != nil {
		return doctor.Restart{}, err
	}
	if address := p.findNsqlookupd(ctx, s, check.name); address != "" {
		reasons, err := p.checkReplacement(ctx, s, address, check.single)
		return doctor.Restart{Name: check.name, Can: len(reasons) == 0, Reasons: append([]string{}, reasons...)}, err
	}
	check.name = fullName(s.Members, check.name)
	if s.ClusterID == "" && slices.ContainsFunc(s.Members, func(m api.Member) bool {
		return m.Name == check.name && m.Role == api.RoleNone
	}) {
		return doctor.Restart{}, fmt.Errorf("%s is not in a cluster, so it cannot tell whether %s is safe to stop; "+
			"use --addr to ask a replica that has its data", s.Name, check.name)
	}
	nsqds, err := p.visibleNsqds(ctx, s)
	if err != nil {
		return doctor.Restart{}, err
	}
	r, err := doctor.CanRestart(s, nsqds, check.name, check.single)
	if err != nil && len(s.Replaces) > 0 {
		err = fmt.Errorf("%w; nsqlookupds: %s; %s", err, strings.Join(s.Replaces, ", "), otherAddressesAdvice)
	}
	for _, m := range s.Members {
		if m.Name != r.Name && hasFailedFetch(m, s.Findings) {
			r.FailedFetches = append(r.FailedFetches, m.Name)
		}
	}
	if check.wait > 0 {
		r.Reasons = append(r.Reasons, findings.StillJoining(s)...)
		r.Can = r.Can && len(r.Reasons) == 0
	}
	return r, err
}

// fullName returns the name of the only member whose first label is name. Otherwise it returns name.
func fullName(members []api.Member, name string) string {
	var matches []string
	for _, m := range members {
		if label, _, _ := strings.Cut(m.Name, "."); label == name && net.ParseIP(m.Name) == nil {
			matches = append(matches, m.Name)
		}
	}
	// A replica that has lost its data is listed twice for a while.
	if matches = slices.Compact(matches); len(matches) == 1 {
		return matches[0]
	}
	return name
}

// visibleNsqds returns all nsqds, or an error if this client may not see some of them.
func (p *program) visibleNsqds(ctx context.Context, s *api.Status) ([]api.Nsqd, error) {
	nsqds, err := p.client.Nsqds(ctx)
	if hidden := s.Registry.Producers - len(nsqds); err == nil && hidden > 0 {
		err = fmt.Errorf("%s not visible to this client; retry, or use a token that can read all topics",
			findings.Count(hidden, "nsqd"))
	}
	return nsqds, err
}
