package report

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// strayProbeWait bounds the handshakes that look for known replicas that now run in another
// cluster.
const strayProbeWait = 500 * time.Millisecond

// whereabouts is what a probe reveals about a replica.
type whereabouts int

const (
	notFound whereabouts = iota
	inOtherCluster
	// replaced means that every address of the probed replica now belongs to some other replica.
	replaced
)

// findStrays returns the known replicas that now run in another cluster. To find them, it probes
// the servers that do not respond. If this replica's data path went through a recovery, findStrays
// also probes the peers from the cluster before the recovery. Each is probed at the join address
// where it has turned up, or else at its last known addresses. The addresses of a former peer are
// forgotten once they all belong to other replicas.
func (p *Reporter) findStrays(ctx context.Context) []diag.Stray {
	if p.Data.Cluster() == "" {
		return nil
	}
	former := slices.Clone(p.Data.Identity().Former)
	candidates := slices.Clone(former)
	for id := range p.Servers.ServerIDs() {
		if p.Detector.LivenessOf(id).State != peers.Alive {
			candidates = append(candidates, storage.FormerPeer{
				ID:        id,
				Name:      p.Directory.NameOf(id),
				Addresses: p.Peers.Addresses(id),
			})
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	moved := p.identifyOutsiders(ctx)

	ctx, cancel := context.WithTimeout(ctx, p.Peers.ScaleTimeout(strayProbeWait))
	defer cancel()
	results := await.Map(candidates, func(peer storage.FormerPeer) whereabouts {
		if address, found := moved[peer.ID]; found {
			peer.Addresses = []string{address}
		}
		return p.locate(ctx, peer)
	})

	var strays []diag.Stray
	changed := false
	for i, peer := range candidates {
		if results[i] == inOtherCluster {
			strays = append(strays, diag.Stray{ID: peer.ID, Name: peer.Name})
		}
		if i < len(former) && results[i] == replaced && len(peer.Addresses) > 0 {
			former[i].Addresses = nil
			changed = true
		}
	}
	if changed {
		// After an error, the next round tries again.
		_ = p.Data.Update(func(me *storage.Identity) { me.Former = former })
	}
	return strays
}

// identifyOutsiders returns the cluster addresses, by ID, of the replicas that run at this replica's
// join addresses but outside its cluster.
func (p *Reporter) identifyOutsiders(ctx context.Context) map[string]string {
	if p.Outsiders == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.Peers.ScaleTimeout(strayProbeWait))
	defer cancel()
	hellos := await.Gather(p.Outsiders(), func(address string) (peers.Hello, error) {
		return p.Prober.Probe(ctx, "", address)
	})
	addresses := make(map[string]string)
	for address, hello := range hellos {
		addresses[hello.ID] = address
	}
	return addresses
}

// locate probes all addresses of a replica at the same time.
func (p *Reporter) locate(ctx context.Context, peer storage.FormerPeer) whereabouts {
	rejections := await.Map(peer.Addresses, func(address string) string {
		if _, err := p.Prober.Probe(ctx, peer.ID, address); err != nil {
			return err.Error()
		}
		return ""
	})
	taken := 0
	for _, reason := range rejections {
		if strings.Contains(reason, port.OtherClusterText) {
			return inOtherCluster
		}
		if strings.Contains(reason, port.OtherReplicaText) {
			taken++
		}
	}
	if taken == len(peer.Addresses) {
		return replaced
	}
	return notFound
}
