package nsqds

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

var ErrNoNsqds = errors.New("no nsqds are registered; specify one by its HTTP address, such as nsqd1:4151")

// NsqdAddresses returns the HTTP addresses of the named nsqds, or of all registered nsqds if no
// names are given.
func (f *Fleet) NsqdAddresses(ctx context.Context, names []string) (addresses []string, err error) {
	listed, err := f.List(ctx, client.Linearizable)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		for _, n := range listed {
			addresses = append(addresses, n.HTTPAddress())
		}
		if len(addresses) == 0 {
			return nil, ErrNoNsqds
		}
		return slices.Compact(addresses), nil
	}
	for _, name := range names {
		n, err := find(listed, name)
		if err != nil {
			return nil, err
		}
		if n != nil {
			name = n.HTTPAddress()
		} else if _, _, invalid := net.SplitHostPort(name); invalid != nil {
			return nil, fmt.Errorf("nsqd %s is not registered; specify its HTTP address, such as nsqd1:4151", name)
		}
		if !slices.Contains(addresses, name) {
			addresses = append(addresses, name)
		}
	}
	return addresses, nil
}
