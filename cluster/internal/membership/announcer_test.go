package membership

import (
	"errors"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// A replica learns the IP address behind a member's host name before it needs it, in case DNS fails later.
func TestAnnouncerCachesAMissingIP(t *testing.T) {
	r, other := newReplica(t, nil, own), newReplica(t, nil, own)
	other.serve(t)
	r.sees(other.Meta())
	r.Peers.AddAddress(other.Data.ID, gossip.JoinHostPort("localhost", other.Meta().ClusterPort))
	announcer := Announcer{Data: r.Data, Port: r.clusterPort, Peers: r.Peers, Members: r.Members}
	r.Background.Go(func() { _ = announcer.Run(t.Context()) })
	await.Wake(r.Peers.NewStart)
	eventually.True(t, eventually.Soon, "the IP address is cached", func() error {
		if len(r.Peers.Resolver.Good("localhost")) == 0 {
			return errors.New("it is not")
		}
		return nil
	})
}
