package ctl

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// retire tells the cluster that an nsqd was stopped on purpose. It handles nsqds that have
// disconnected without being drained. If the history has no nsqd of that name, retire returns
// notFound.
func (p *program) retire(ctx context.Context, name string, wait bool, notFound error) error {
	candidates := matchDeparted(p.client.Departed(ctx), name)
	switch {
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
			return p.showDrain(d.Node, false, false)
		}
	}
	return p.showRetired(node)
}

func (p *program) showRetired(node string) error {
	return p.out.Show(Draining{Node: node, Retired: true}, func(pg *output.Page) {
		pg.Line("retired %s, which is not connected; messages on its disk are not delivered, "+
			"and it is not drained if it starts again", p.names.NameOf(node))
	})
}

// matchDeparted returns the nodes that match a name, which is a URL, host:port or host. The history
// lists only the TCP port of each nsqd. A name with any other port is therefore matched by host
// alone, and the replica later checks whether that port is the nsqd's HTTP port.
func matchDeparted(departed []history.Producer, name string) []string {
	name, host, port := splitNsqdName(name)
	var nodes []string
	for _, producer := range departed {
		switch {
		// Findings print IPv6 addresses without brackets.
		case producer.String() == name:
			return []string{name}
		case !sameHost(host, producer.Address):
		case port == "":
			nodes = append(nodes, producer.String())
		default:
			nodes = append(nodes, producer.Address+":"+port)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
