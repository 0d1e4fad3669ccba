package ctl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/doctor"
	"github.com/raftlookupd/raftlookupd/internal/findings"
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
		Short: "Say whether a replica may be stopped now",
		Long: `can-restart exits with 0 if the cluster can do without the replica NAME now: a majority of healthy
voters remains, and every nsqd is connected to another replica. Otherwise it exits with 1 and says what
is missing. It changes nothing.

A voter is healthy if it could win an election in time. So it is ready and has nearly all of the log, and
its disk does not hang: a write takes less than a second.

During an in-place migration, NAME may be a machine of -join that still runs nsqlookupd. That may be
stopped when every running replica is healthy and votes, and the cluster has all of its topics, channels and nsqds.

With --wait it repeats the check until it passes and no replica is still joining, for 10 minutes at most.
It also waits for a replica that is still starting.

If your nsqds know only one address, as that of a load balancer, add --single. Then it is enough that
every nsqd is connected to some replica. Those of NAME stay listed, and come back within 30 seconds.`,
		Example: `  lookupctl can-restart lookup2
  lookupctl can-restart --wait lookup2   # returns when lookup2 may be restarted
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
			if p.flags.output == "json" || r.Can {
				if err := p.show(r, func(pg *page) { pg.line("%s", describeRestartable(r)) }); err != nil || r.Can {
					return err
				}
			}
			return fmt.Errorf("%s must not be stopped now: %s", r.Name, strings.Join(r.Reasons, "; "))
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&check.single, "single", false,
		"nsqds know only one address, so they need no connection to another replica")
	f.DurationVar(&check.wait, "wait", 0, "wait until it may be stopped, for this `duration` at most")
	f.Lookup("wait").NoOptDefVal = "10m"
	return cmd
}

func describeRestartable(r doctor.Restart) string {
	if r.Leads {
		return r.Name + " may be stopped. It leads, so move the leadership first with 'lookupctl transfer'."
	}
	return r.Name + " may be stopped."
}

// awaitRestartable repeats the check until it passes or check.wait is over, and returns the last
// result. It prints what it is waiting for whenever that changes.
func (p *program) awaitRestartable(ctx context.Context, check restartCheck) (doctor.Restart, error) {
	deadline := time.Now().Add(check.wait)
	var shown string
	for {
		began := time.Now()
		r, err := p.checkRestart(ctx, check)
		if (err == nil && r.Can) || isDenied(err) || ctx.Err() != nil || !time.Now().Before(deadline) {
			return r, err
		}
		reason := strings.Join(r.Reasons, "; ")
		if err != nil {
			reason = err.Error()
		}
		if reason != shown {
			shown = reason
			p.note("waiting: %s", reason)
		}
		// Reading a large nsqlookupd puts it under load, so pause for at least as long as the check
		// took.
		pause := max(p.pollEvery, time.Since(began))
		if !await.Sleep(ctx, min(pause, time.Until(deadline))) {
			return r, ctx.Err()
		}
	}
}

// isDenied reports whether err is an authentication or authorization failure, which waiting cannot
// fix.
func isDenied(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && (r.status == http.StatusUnauthorized || r.status == http.StatusForbidden)
}

func (p *program) checkRestart(ctx context.Context, check restartCheck) (doctor.Restart, error) {
	s, err := p.client.status(ctx)
	if err != nil {
		return doctor.Restart{}, err
	}
	if address := nsqlookupdNamed(ctx, s, check.name); address != "" {
		reasons, err := p.checkReplacement(ctx, s, address, check.single)
		return doctor.Restart{Name: check.name, Can: len(reasons) == 0, Reasons: append([]string{}, reasons...)}, err
	}
	nsqds, err := p.visibleNsqds(ctx, s)
	if err != nil {
		return doctor.Restart{}, err
	}
	r, err := doctor.CanRestart(s, nsqds, check.name, check.single)
	if err != nil && len(s.Replaces) > 0 {
		err = fmt.Errorf("%w; nsqlookupds: %s", err, strings.Join(s.Replaces, ", "))
	}
	if check.wait > 0 {
		r.Reasons = append(r.Reasons, doctor.StillJoining(s)...)
		r.Can = r.Can && len(r.Reasons) == 0
	}
	return r, err
}

// visibleNsqds returns all nsqds, or an error if this client may not see some of them.
func (p *program) visibleNsqds(ctx context.Context, s *api.Status) ([]api.Nsqd, error) {
	nsqds, err := p.client.nsqds(ctx)
	if hidden := s.Registry.Producers - len(nsqds); err == nil && hidden > 0 {
		err = fmt.Errorf("%s not shown to this client: try again, or give a token that may read all topics",
			findings.Count(hidden, "nsqd"))
	}
	return nsqds, err
}
