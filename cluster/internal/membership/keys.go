package membership

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// fetchTimeout bounds each search for keys.
const fetchTimeout = 3 * time.Second

// FetchKeys requests the cluster's keys from the replicas at the given gossip addresses. It uses
// their cluster ports, because encrypted gossip does not work without the keys. FetchKeys reports
// whether it got newer keys. If it did not, the string result may hold a message for the operator
// about a missing or wrong certificate or key. FetchKeys blocks for fetchTimeout at most.
func (m *Membership) FetchKeys(ctx context.Context, addresses []string) (found bool, why string) {
	ctx, cancel := context.WithTimeout(ctx, m.Peers.ScaleTimeout(fetchTimeout))
	defer cancel()
	ports := m.clusterPorts(addresses, m.Peers.All())
	newer, reasons := make([]bool, len(ports)), make([]string, len(ports))
	var round fetchRound
	var wg sync.WaitGroup
	for i, address := range ports {
		wg.Go(func() {
			var other peers.Hello
			var probeErr error
			if m.TLS != nil { // Keys travel only over TLS.
				newer[i], other = m.fetchFrom(ctx, &round, address, addresses)
			} else {
				other, probeErr = m.Port.Probe(ctx, "", address)
			}
			if !newer[i] && gossipListensOnHost(ctx, m.Host, address, addresses) {
				reasons[i] = m.diagnoseLockout(ctx, address, other, probeErr)
			}
		})
	}
	wg.Wait()
	if slices.Contains(newer, true) {
		return true, ""
	}
	// Return only the first reason, because all replicas of a cluster have the same keys.
	return false, cmp.Or(reasons...)
}

// fetchRound coordinates the concurrent requests of one FetchKeys.
type fetchRound struct {
	mu await.Mutex
	// hasLeaderKeys is set once the leader has sent usable keys. Later responses are then ignored,
	// or a replica with abandoned keys could undo the leader's response in every round.
	hasLeaderKeys bool
}

// fetchFrom fetches and stores the keys of the replica at a cluster port, and reports whether they are
// newer. It also returns that replica's Hello, provided that the replica sent its keys.
func (m *Membership) fetchFrom(
	ctx context.Context,
	round *fetchRound,
	port string,
	addresses []string,
) (newer bool, other peers.Hello) {
	k, other, usable := m.askKeys(ctx, port, addresses, m.Seeds.Survey().MostReached())
	round.mu.Lock()
	defer round.mu.Unlock()
	if !usable || round.hasLeaderKeys {
		return false, other
	}
	round.hasLeaderKeys = k.FromLeader
	if !m.acceptKeys(k) {
		return false, other
	}
	if m.Data.Cluster() != "" {
		m.Gossip.Remember(other.Gossip) // The -join addresses may be out of date.
	}
	m.Log.Info("fetched the cluster's keys", "cluster", k.Cluster, "from", port)
	return true, other
}

// askKeys requests the keys of the replica at a cluster port.
//
// The port is only a guess, and may belong to another cluster with the same CA. A replica without a
// cluster therefore tests the keys at the given gossip addresses. The keys are usable only if they
// work at more than mostReached of those addresses.
func (m *Membership) askKeys(
	ctx context.Context,
	port string,
	addresses []string,
	mostReached int,
) (k rpc.FetchedKeys, other peers.Hello, usable bool) {
	k, other, err := m.Client.AskKeys(ctx, port)
	if err != nil {
		return rpc.FetchedKeys{}, peers.Hello{}, false
	}
	return k, other, m.Data.Cluster() != "" || m.countOpened(ctx, k.Keys, addresses) > mostReached
}

// countOpened tries the gossip keys in k at each address, and counts the addresses at which k's own
// cluster responds.
func (m *Membership) countOpened(ctx context.Context, k keys.Keys, addresses []string) int {
	var opened atomic.Int32
	await.Each(addresses, func(address string) {
		for _, c := range m.Gossip.Peek(ctx, address, k.Gossip) {
			if c.Cluster == k.Cluster {
				opened.Add(1)
			}
		}
	})
	return int(opened.Load())
}

// anyClusterPort guesses the cluster ports of the replicas at the given gossip addresses, and calls
// tryAddress for each until it returns true. The addresses in knownAddrs are tried too. All calls
// share one fetchTimeout.
func (m *Membership) anyClusterPort(
	ctx context.Context,
	addresses []string,
	knownAddrs []peers.Record,
	tryAddress func(ctx context.Context, port string) bool,
) bool {
	ctx, cancel := context.WithTimeout(ctx, m.Peers.ScaleTimeout(fetchTimeout))
	defer cancel()
	ports := m.clusterPorts(addresses, knownAddrs)
	return slices.ContainsFunc(ports, func(port string) bool { return tryAddress(ctx, port) })
}

// fetchKeysAt makes a replica that has no cluster fetch and store the keys of the cluster at the
// given gossip addresses. It reports whether it found keys that decrypt the gossip there, which
// requires TLS.
func (m *Membership) fetchKeysAt(ctx context.Context, addresses []string) bool {
	return m.TLS != nil && m.anyClusterPort(ctx, addresses, nil, func(ctx context.Context, port string) bool {
		k, _, usable := m.askKeys(ctx, port, addresses, 0)
		if usable {
			m.acceptKeys(k)
		}
		return usable
	})
}

// keyHolderAt looks for a replica at one of the gossip addresses that encrypts its gossip and accepts
// this replica's certificate. There must be at least one address, and all must have the same port.
// While this replica belongs to one cluster, it cannot fetch the keys of another. This check predicts
// whether the fetch will succeed after the replica has left its own cluster.
func (m *Membership) keyHolderAt(ctx context.Context, addresses []string) (other peers.Hello, found bool) {
	_, wanted, _ := net.SplitHostPort(addresses[0])
	found = m.TLS != nil && m.anyClusterPort(ctx, addresses, nil, func(ctx context.Context, port string) bool {
		var err error
		other, err = m.Port.Probe(ctx, "", port)
		_, at, _ := net.SplitHostPort(other.Gossip) // Another replica may run on the same host.
		return err == nil && at == wanted && other.GossipKey != ""
	})
	return other, found
}

// acceptKeys stores k if it is newer than the stored keys and belongs to this replica's cluster. A
// replica without a cluster accepts the keys of any cluster. acceptKeys reports whether it stored
// k.
//
// A replica without a leader also prefers the leader's keys to its own, whatever their steps. It may
// once have been the leader itself, and have changed the keys without anyone receiving them.
func (m *Membership) acceptKeys(k rpc.FetchedKeys) (newer bool) {
	own := m.Data.Cluster()
	overrides := k.FromLeader && !m.Leadership.Term().HasLeader()
	err := m.Keys.Update(func(now keys.Keys) (keys.Keys, error) {
		newer = (own == "" || own == k.Cluster) &&
			(now.Cluster != k.Cluster || k.Step > now.Step || (overrides && !k.Equal(now)))
		if !newer {
			return now, nil
		}
		return k.Keys, nil
	})
	return newer && err == nil
}

// isCutOffByKeys reports whether this replica, which has no cluster, encrypts its gossip with the keys
// of a cluster that is no longer at its join addresses, and cannot gossip with a replica that is there.
// That happens if the cluster's data was deleted before the cluster added this replica.
func (m *Membership) isCutOffByKeys() bool {
	survey := m.Seeds.Survey()
	return m.Data.Cluster() == "" && len(m.Keys.Get(m.Keys.Cluster()).Gossip.Keys) > 0 &&
		len(survey.Clusters()) == 0 && len(lockedAt(survey.Contacts)) > 0
}

// discardKeys deletes the keys of a replica without a cluster, and reports whether that succeeded. It
// then requests a restart, because memberlist cannot turn encryption off. If the cluster comes back,
// the replica fetches the keys again.
func (m *Membership) discardKeys() bool {
	err := m.Keys.Update(func(now keys.Keys) (keys.Keys, error) {
		if cluster := m.Data.Cluster(); cluster != "" {
			return now, alreadyIn(cluster)
		}
		return keys.Keys{}, nil
	})
	if err != nil {
		return false
	}
	m.Log.Info("discarded the keys of a cluster that is gone: restarting")
	m.RequestRestart()
	return true
}

// OutsiderPorts guesses the cluster addresses of the replicas that were found at the join addresses
// but do not gossip with this replica's cluster. It does not block.
func (m *Membership) OutsiderPorts() []string { return m.clusterPorts(m.Gossip.Outsiders(), nil) }

// clusterPorts guesses the cluster addresses of other replicas. It returns the addresses of the
// known replicas, and three ports on the host of each gossip address: this replica's own cluster
// port, the port just below the gossip port, and the default.
func (m *Membership) clusterPorts(addresses []string, known []peers.Record) []string {
	all := make(map[string]bool)
	for _, r := range known {
		for _, a := range r.Addresses {
			all[a] = true
		}
	}
	_, own, _ := net.SplitHostPort(m.Port.Addr().String())
	for _, address := range addresses {
		host, port, err := gossip.SplitHostPort(address)
		if err != nil {
			continue
		}
		for _, p := range []string{own, strconv.Itoa(port - 1), strconv.Itoa(gossip.DefaultPort - 1)} {
			all[net.JoinHostPort(host, p)] = true
		}
	}
	delete(all, m.Meta().ClusterAddress())
	return slices.Sorted(maps.Keys(all))
}
