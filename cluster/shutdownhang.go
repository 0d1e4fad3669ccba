package cluster

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform/pause"
)

// stopRaft shuts Raft down, and waits for closeWait at most.
//
// stopRaft works around hashicorp/raft issue 611: the future of Shutdown never resolves if a
// replication goroutine hangs, which would hang Close too. After the timeout the stores stay open,
// because Raft panics if they are closed underneath it. Leaving them open is safe, because bbolt
// does not need a clean Close. TestPlainPipelineStrandsAFollower demonstrates the issue, and
// TestCloseWhenTheLogHangs covers a hung disk, which has the same effect.
func stopRaft(node *raft.Raft, transport *raftnet.Transport, p *port.Port, stores *raftStores) error {
	ctx, cancel := pause.WithTimeout(context.Background(), closeWait)
	defer cancel()
	stores.Space.Close() // Raft's main loop may be waiting for disk space.
	future := node.Shutdown()
	_ = transport.Close()
	p.Close() // Raft's goroutines may be waiting for other replicas.
	if err := await.Future(ctx, future); err != nil {
		stores.inUse = true
		return fmt.Errorf("stop Raft: %w", cmp.Or(context.Cause(ctx), err))
	}
	return nil
}
