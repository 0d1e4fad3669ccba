package fault

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

const (
	intruders = 8
	// intruderStays is how long a connection stays open after it has sent its data.
	intruderStays = time.Second
	// mostBytes is small enough to fit into one UDP packet together with a prefix.
	mostBytes      = 65_000
	intruderPauses = 50 * time.Millisecond
)

// requestPrefixes holds, for each port, valid ways to start a request. Garbage is sent after such a
// prefix, because a replica would reject purely random bytes immediately.
var requestPrefixes = map[int][]string{
	4160: {"  V1", "  V1IDENTIFY\n\xff\xff\xff\xff", "  V1IDENTIFY\n\x00\x00\x00\x02{}", "  V2", ""},
	4161: {"GET /lookup?topic=",
		"POST /topic/create?topic=%00 HTTP/1.1\r\nContent-Length: 99999999\r\n\r\n",
		"POST /cluster/restore HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n", ""},
	// These are handshake kinds and versions.
	clusterPort: {"R\x01", "J\x02", "C\x02", "P\x02", "R\x02\x00\x00\x00", ""},
	// These are memberlist's message types.
	fleet.GossipPort: {"\x00", "\x04", "\x06", "\x07", "\x09", ""},
}

// intrude sends garbage to all ports of a replica. Clients and other replicas must not be affected,
// so all invariants still apply.
func intrude(s *Scene, r *rand.Rand) Fault {
	victim, seed := one(s, r), r.Uint64()
	return Fault{
		What:     "send garbage to " + victim.Name(),
		Replicas: []string{"intruder"},
		Begin: func(ctx context.Context) (func() error, error) {
			ctx, cancel := context.WithCancel(ctx)
			var all sync.WaitGroup
			for i := range intruders {
				all.Go(func() {
					r := rand.New(rand.NewPCG(seed, uint64(i)))
					for ctx.Err() == nil {
						s.sendGarbage(ctx, victim, r)
						fleet.Hold(ctx, intruderPauses)
					}
				})
			}
			return func() error { cancel(); all.Wait(); return nil }, nil
		},
	}
}

// sendGarbage makes one connection or sends one packet. The replica may reject or ignore it.
func (s *Scene) sendGarbage(ctx context.Context, victim *fleet.Replica, r *rand.Rand) {
	ports := []int{4160, 4161, clusterPort, fleet.GossipPort}
	port, network := ports[r.IntN(len(ports))], "tcp"
	if port == fleet.GossipPort && r.IntN(2) == 0 {
		network = "udp"
	}
	ctx, cancel := context.WithTimeout(ctx, intruderStays)
	defer cancel()
	conn, err := s.Lab.Dial(ctx, network, fmt.Sprintf("%s:%d", victim.IP, port))
	if err != nil {
		return
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	junk := make([]byte, r.IntN(mostBytes))
	for i := range junk {
		junk[i] = byte(r.Uint32())
	}
	starts := requestPrefixes[port]
	conn.Write(append([]byte(starts[r.IntN(len(starts))]), junk...))
	io.Copy(io.Discard, conn)
}
