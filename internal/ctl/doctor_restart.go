package ctl

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/doctor"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func (p *program) canRestartCommand() *cobra.Command {
	var single bool
	cmd := &cobra.Command{
		Use:   "can-restart NAME",
		Short: "Say whether a replica may be stopped now",
		Long: `can-restart exits with 0 if the cluster can do without the replica NAME now: a majority of healthy
voters remains, and every nsqd is connected to another replica. Otherwise it exits with 1 and says what
is missing. It changes nothing.

A voter is healthy if it could win an election in time. So it is ready and has nearly all of the log, and
its disk does not hang: a write takes less than a second.

If your nsqds know only one address, as that of a load balancer, add --single. Then it is enough that
every nsqd is connected to some replica. Those of NAME stay listed, and come back within 30 seconds.`,
		Example: `  lookupctl can-restart lookup2
  lookupctl can-restart raftlookupd-0 --single`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			s, err := p.client.status(ctx)
			if err != nil {
				return err
			}
			nsqds, err := p.client.nsqds(ctx)
			if err != nil {
				return err
			}
			if hidden := s.Registry.Producers - len(nsqds); hidden > 0 {
				return fmt.Errorf("%s not shown to this client: try again, or give a token that may read all topics", findings.Count(hidden, "nsqd"))
			}
			r, err := doctor.CanRestart(s, nsqds, args[0], single)
			if err != nil {
				return err
			}
			if p.flags.output == "json" || r.Can {
				if err := p.show(r, func(pg *page) { pg.line("%s", restartable(r)) }); err != nil || r.Can {
					return err
				}
			}
			return fmt.Errorf("%s must not be stopped now: %s", r.Name, strings.Join(r.Reasons, "; "))
		}),
	}
	cmd.Flags().BoolVar(&single, "single", false, "nsqds know only one address, so they need no connection to another replica")
	return cmd
}

func restartable(r doctor.Restart) string {
	if r.Leads {
		return r.Name + " may be stopped. It leads, so move the leadership first with 'lookupctl transfer'."
	}
	return r.Name + " may be stopped."
}
