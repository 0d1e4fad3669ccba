package wire

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// A follower of a newer term refuses a snapshot. The leader must get that answer, because it has to step down. Until
// then Holds returns true, so that leadership is not transferred to the follower.
func TestSnapshotToAFollowerOfANewerTerm(t *testing.T) {
	node := leadingRaft(t)
	var held atomic.Bool
	var client *Transport
	client, to := scripted(t, func(rpc raft.RPC) {
		req, is := rpc.Command.(*raft.InstallSnapshotRequest)
		if !is {
			success(true, false)(rpc)
			return
		}
		held.Store(client.Holder.Holds(leadingID))
		rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term + 1}, nil)
	})
	client.HoldFor(node)
	request := &raft.InstallSnapshotRequest{
		RPCHeader:    headerOf(leadingID),
		Term:         node.CurrentTerm(),
		LastLogIndex: 7,
		LastLogTerm:  3,
		Size:         5,
	}
	var answer raft.InstallSnapshotResponse
	if err := client.InstallSnapshot(leadingID, to, request, &answer, strings.NewReader("whole")); err != nil ||
		answer.Term != request.Term+1 {
		t.Errorf("error %v, answer %+v", err, answer)
	}
	if !held.Load() {
		t.Error("leadership could have been handed over to it meanwhile")
	}
}
