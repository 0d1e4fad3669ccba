package cluster

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// stopRaft stops Raft. It waits for Raft for closeWait at most.
//
// It works around issue 611 of hashicorp/raft: the future of Shutdown never resolves if a goroutine that replicates to
// a follower hangs. Without a time limit, Close would hang too. After the limit the stores stay open, because Raft
// panics if they close under it, and bbolt survives without Close. TestPlainPipelineStrandsAFollower shows the issue,
// and TestCloseWhenTheLogHangs another cause.
func stopRaft(node *raft.Raft, transport *raftnet.Transport, p *port.Port, stores *raftStores) error {
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	stores.Space.Close() // because Raft's main loop may wait for space
	future := node.Shutdown()
	_ = transport.Close()
	p.Close() // because goroutines of Raft may wait for answers of other replicas
	if err := await.Future(ctx, future); err != nil {
		stores.inUse = true
		return fmt.Errorf("stop Raft: %w", err)
	}
	return nil
}
