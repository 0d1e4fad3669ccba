package fleet

import (
	"context"
	"fmt"
)

// Lookupctl runs lookupctl against the replica and returns its standard output.
func (r *Replica) Lookupctl(ctx context.Context, args ...string) ([]byte, error) {
	access := []string{"--addr", r.url()}
	if s := r.fleet.Security; s != nil {
		access = append(access, "--cacert", s.caFile(), "--token-file", s.tokenFile())
	}
	return r.fleet.Lab.Run(ctx, r.fleet.programs.Lookupctl, append(access, args...)...)
}

// Lack checks that none of the given replicas has a member with the given name in its Raft
// configuration.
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

// SpareName returns the name that the next call of Spare will use.
func (f *Fleet) SpareName() string { return fmt.Sprint("r", len(f.Replicas)+1) }

// Spare prepares one more replica, without starting it or adding it to the fleet. Once started, the
// replica runs as its own cluster until it is told to join another.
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
