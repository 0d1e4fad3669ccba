package nsqds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

var ErrNoNsqds = errors.New("no nsqds are registered; specify one by its HTTP address, such as nsqd1:4151")

// NsqdAddresses returns the HTTP addresses of the named nsqds, or of all registered nsqds if no
// names are given.
func (f *Fleet) NsqdAddresses(ctx context.Context, names []string) (addresses []string, err error) {
	nodes, err := f.Lookupd.Nodes(ctx, client.Linearizable)
	if err != nil {
		return nil, err
	}
	known := make(map[string]string)
	for _, n := range nodes {
		known[n.Node] = n.HTTPAddress()
	}
	if len(names) == 0 {
		if names = NodeNames(nodes); len(names) == 0 {
			return nil, ErrNoNsqds
		}
	}
	for _, name := range names {
		node, err := f.OnlyNode(nodes, name)
		if err != nil {
			return nil, err
		}
		if _, _, invalid := net.SplitHostPort(name); node == "" && invalid != nil {
			return nil, fmt.Errorf("nsqd %s is not registered; specify its HTTP address, such as nsqd1:4151", name)
		}
		addresses = append(addresses, cmp.Or(known[node], name))
	}
	return addresses, nil
}
