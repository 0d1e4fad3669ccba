package fleet

import (
	"errors"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// UseNames starts a DNS server. From its next start, each replica uses DNS names instead of IP
// addresses.
func (f *Fleet) UseNames() (*netlab.NameServer, error) {
	var names []string
	for _, r := range f.Replicas {
		names = append(names, r.Name())
	}
	for _, r := range f.Replicas {
		r.addressFlags = []string{"-broadcast-address", r.Name(), "-join", strings.Join(names, ",")}
	}
	f.named = true
	return f.Lab.ServeNames()
}

// Translate puts each replica behind a 1:1 NAT. Call it before the first start. The replicas are
// given only each other's hostnames, which resolve to the outer addresses.
func (f *Fleet) Translate() error {
	outer, err := f.Lab.Translate(Nodes(f.Replicas...)...)
	hosts, names := "127.0.0.1 localhost\n", make([]string, 0, len(f.Replicas))
	for i, r := range f.Replicas {
		hosts += outer[i] + " " + r.Name() + "\n"
		names = append(names, r.Name())
	}
	for _, r := range f.Replicas {
		r.addressFlags = []string{"-join", strings.Join(names, ",")}
		err = errors.Join(err, r.SetHosts(hosts))
	}
	return err
}
