package fleet

import (
	"context"
	"fmt"
)

// Lookupctl runs lookupctl with the address of this replica, and returns its output.
func (r *Replica) Lookupctl(ctx context.Context, args ...string) ([]byte, error) {
	access := []string{"--addr", r.url()}
	if s := r.fleet.Security; s != nil {
		access = append(access, "--cacert", s.caFile(), "--token-file", s.tokenFile())
	}
	return r.fleet.Lab.Run(ctx, r.fleet.programs.Lookupctl, append(access, args...)...)
}

// Lack returns nil if the cluster has no member of that name, according to each of the replicas.
func Lack(ctx context.Context, name string, replicas ...*Replica) error {
	for _, r := range replicas {
		s, err := r.Status(ctx)
		if err != nil {
			return err
		}
		for _, m := range s.Members {
			if m.Name == name && m.Role != "none" {
				return fmt.Errorf("%s says that %s is a %s", r.Name(), name, m.Role)
			}
		}
	}
	return nil
}

// SpareName returns the name of the replica that Spare makes.
func (f *Fleet) SpareName() string { return fmt.Sprint("r", len(f.Replicas)+1) }

// Spare makes one more replica, which is not started and not part of the fleet. It forms a cluster of its own until it
// is told to join another.
func (f *Fleet) Spare() (*Replica, error) {
	node, err := f.Lab.Add(f.SpareName())
	if err != nil {
		return nil, err
	}
	return &Replica{
		Node:  node,
		fleet: f,
		args:  []string{"-name", node.Name, "-broadcast-address", node.IP, "-data-path", "data"},
	}, nil
}
