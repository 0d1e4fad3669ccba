package ctl

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// retire tells the cluster that an nsqd was stopped on purpose. It handles nsqds that have
// disconnected without being drained. If the history has no nsqd of that name, retire returns
// notFound.
func (p *program) retire(ctx context.Context, name string, wait bool, notFound error) error {
	departed, err := p.client.Departed(ctx)
	candidates := nsqds.MatchDeparted(departed, name)
	switch {
	case err != nil:
		return err
	case len(candidates) == 0:
		return notFound
	case len(candidates) > 1:
		return fmt.Errorf("%s matches several stopped nsqds; choose one of: %s", name,
			output.Abbreviate(candidates, 10))
	case wait:
		return fmt.Errorf("%s is not connected, so --wait cannot tell whether it has messages left; "+
			"start it again, or retire it without --wait", name)
	}
	node := candidates[0]
	if err := p.client.Do(ctx, http.MethodPost, client.DrainPath, client.Params("node", node), nil); err != nil {
		return err
	}
	// The nsqd may have reconnected just before the request.
	for _, d := range p.client.Drained(ctx) {
		if d.Node == node || d.Producer == node {
			return p.showDrain(d.Node, d.Producer, false, false)
		}
	}
	return p.showRetired(node, node)
}

// ruleOutStopped returns an error if a name fits n only by its remote IP, and is also the address of an nsqd
// that has stopped. It is an absentError if the name certainly means the stopped nsqd.
//
// The name still selects n if n is reachable at that address, which it may have announced in the past.
// If canRetire is set, a stopped nsqd's exact name takes precedence, so that it can always be retired.
func (p *program) ruleOutStopped(
	ctx context.Context, d nsqds.Directory, n nsqds.Nsqd, name string, canRetire bool,
) error {
	if n.IsCalled(name) {
		return nil
	}
	departed, err := p.client.Departed(ctx)
	departed = slices.DeleteFunc(departed, d.Lists)
	retires := canRetire && slices.ContainsFunc(departed, func(p history.Producer) bool { return p.String() == name })
	switch stopped := nsqds.MatchDeparted(departed, name); {
	case err != nil:
		return err
	case len(stopped) == 0:
		return nil
	case !retires && len(stopped) == 1 && n.Fits(stopped[0]) && p.fleet.IsAt(ctx, n, name):
		return nil
	case slices.Contains(stopped, name):
		p.out.Warn(n.DisplayName() + " connects from the same IP address, and is left as it is")
		return absentf("nsqd %s is not connected", name)
	default:
		return fmt.Errorf("%s matches a running and a stopped nsqd; choose one of: %s, %s", name, n.DisplayName(),
			output.Abbreviate(stopped, maxSuggestions))
	}
}

func (p *program) showRetired(node, name string) error {
	return p.out.Show(Draining{Node: node, Retired: true}, func(pg *output.Page) {
		pg.Line("retired %s, which is not connected; messages on its disk are not delivered, "+
			"and it is not drained if it starts again", name)
	})
}
