package nsqds

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/enroll"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// droppedLookupds maps each address that enroll would remove to the number of nsqds that have it.
type droppedLookupds map[string]int

// FindDropped reads the lookupd addresses of the nsqds. It also returns the nsqds that responded,
// and an error for each of the others.
func (f *Fleet) FindDropped(
	ctx context.Context,
	c enroll.Cluster,
	nodes []string,
) (dropped droppedLookupds, responded []string, failures []error) {
	dropped = droppedLookupds{}
	var mu sync.Mutex // guards the results
	_ = client.ForEach(ctx, f.Out, "reading the nsqds' addresses", nodes, func(ctx context.Context, node string) error {
		addresses, err := c.Dropped(ctx, node)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failures = append(failures, fmt.Errorf("%w%s", err, client.AdviceOnTLS(err)))
			return nil
		}
		responded = append(responded, node)
		for _, address := range addresses {
			dropped[address]++
		}
		return nil
	})
	return dropped, responded, failures
}

// DescribeDropped returns a warning for each dropped lookupd that may be in use.
func (f *Fleet) DescribeDropped(ctx context.Context, dropped droppedLookupds, replicas []enroll.Replica) []string {
	var own []string
	if len(dropped) > 0 {
		for _, r := range replicas {
			own = append(own, f.resolve(ctx, r.TCP)...)
		}
	}
	var mu sync.Mutex // guards warnings
	var warnings []string
	_ = client.Concurrently(ctx, slices.Collect(maps.Keys(dropped)), func(ctx context.Context, address string) error {
		if state := f.describeLookupd(ctx, address, own); state != "" {
			mu.Lock()
			defer mu.Unlock()
			warnings = append(warnings, fmt.Sprintf("%s will be removed from %s, but it %s; "+
				"consumers that use only that lookupd will not find them (--keep keeps it)",
				address, findings.Count(dropped[address], "nsqd"), state))
		}
		return nil
	})
	slices.Sort(warnings)
	return warnings
}

// describeLookupd says why removing a lookupd address may do harm. It returns "" if the lookupd is
// stopped, or if the address is another name for one of the replicas' own addresses.
func (f *Fleet) describeLookupd(ctx context.Context, address string, own []string) string {
	resolved := f.resolve(ctx, address)
	isForeign := func(a string) bool { return !slices.Contains(own, a) }
	switch {
	case len(resolved) > 0 && !slices.ContainsFunc(resolved, isForeign):
		return ""
	case hostaddr.IsLoopback(address) && !slices.ContainsFunc(own, hostaddr.IsLoopback):
		return "may be running on the nsqds' own machines"
	}
	ctx, cancel := context.WithTimeout(ctx, client.DialTimeout(f.Lookupd.Timeout))
	defer cancel()
	conn, err := f.Host.DialContext(ctx, "tcp", address)
	switch {
	case platform.IsRefused(err):
		return ""
	case err != nil:
		return "may be running (this machine cannot reach it)"
	}
	// Without the protocol's magic, nsqlookupd logs the connection as an error.
	_, _ = io.WriteString(conn, "  V1")
	_ = conn.Close()
	return "is running"
}

// resolve returns the ip:port addresses for a host:port, or nil if the host is unknown.
func (f *Fleet) resolve(ctx context.Context, address string) []string {
	name, port, _ := net.SplitHostPort(address) // A malformed address has no host.
	return hostaddr.WithPort(hostaddr.LookUp(ctx, f.Host, name), port)
}
