package fleet

import (
	"context"
	"fmt"
	"net/http"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// StartStock starts a fleet of n independent nsqlookupds instead of replicas.
func StartStock(ctx context.Context, lab *netlab.Lab, programs Programs, n int) (*Fleet, error) {
	f := &Fleet{Lab: lab, programs: programs, client: lab.Client(requestTimeout), patient: lab.Client(nsqdTimeout)}
	for i := range n {
		r, err := f.Stock(fmt.Sprint("r", i+1))
		if err == nil {
			err = r.Start()
		}
		if err != nil {
			return nil, err
		}
		f.Replicas = append(f.Replicas, r)
	}
	_, err := Until(ctx, formTimeout, func() error {
		for _, r := range f.Replicas {
			if err := f.succeed(ctx, http.MethodGet, r.url(), "/topics", nil); err != nil {
				return err
			}
		}
		return nil
	})
	return f, err
}

// Stock prepares a real nsqlookupd, without starting it or adding it to the fleet.
func (f *Fleet) Stock(name string) (*Replica, error) {
	node, err := f.Lab.Add(name)
	if err != nil {
		return nil, err
	}
	return &Replica{
		Node:    node,
		fleet:   f,
		Program: f.programs.Nsqlookupd,
		args:    []string{"-broadcast-address", node.IP},
	}, nil
}
