package librarybugs

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// crashing is the stable store of a process that crashes after the given number of writes for votes. It does not count
// the separate writes of terms.
type crashing struct {
	raft.StableStore
	left int
}

var errCrashed = errors.New("the process has died")

func (c *crashing) Write(key []byte, write func() error) error {
	if string(key) != "CurrentTerm" {
		if c.left--; c.left < 0 {
			return errCrashed
		}
	}
	return write()
}

func (c *crashing) Set(key, value []byte) error {
	return c.Write(key, func() error { return c.StableStore.Set(key, value) })
}

func (c *crashing) SetUint64(key []byte, n uint64) error {
	return c.Write(key, func() error { return c.StableStore.SetUint64(key, n) })
}

// staleVote reports whether a node votes for a stale candidate after a crash. The node has entries of term 3, and has
// voted for a in that term. It crashes while it votes for b in term 4, after some of the writes. After the restart a,
// whose log lacks the node's entries, asks for its vote in term 4, and must not get it.
func staleVote(t *testing.T, parts int, wrap func(raft.StableStore) raft.StableStore) (granted bool) {
	log, disk := raft.NewInmemStore(), raft.NewInmemStore()
	if err := errors.Join(log.StoreLogs(plainraft.EntriesOf(3, 1, 5)),
		disk.SetUint64([]byte("CurrentTerm"), 3)); err != nil {
		t.Fatal(err)
	}
	s := plainraft.NewClient(t)
	ask := func(stable raft.StableStore, requests ...raft.RequestVoteRequest) (granted bool) {
		node := plainraft.Start(t, plainraft.Options{Log: log, Stable: wrap(stable)})
		defer node.Stop()
		for _, r := range requests {
			var answer raft.RequestVoteResponse
			if err := s.RequestVote(node.ID, node.Address, &r, &answer); err != nil {
				t.Fatal(err)
			}
			granted = answer.Granted
		}
		return granted
	}
	request := func(from string, term, lastIndex, lastTerm uint64) raft.RequestVoteRequest {
		return raft.RequestVoteRequest{
			RPCHeader:    plainraft.HeaderOf(from),
			Term:         term,
			LastLogIndex: lastIndex,
			LastLogTerm:  lastTerm,
		}
	}
	if !ask(disk, request("a", 3, 5, 3)) {
		t.Fatal("no vote for a in term 3")
	}
	ask(&crashing{disk, parts}, request("b", 4, 5, 3))
	return ask(disk, request("a", 4, 1, 1))
}

// hashicorp/raft issue 661: the crash leaves the new term with the old candidate. That one then gets a vote, though it
// lacks entries that the node has acknowledged, and committed entries may be lost.
func TestPlainVoteGoesToAStaleCandidate(t *testing.T) {
	proof(t)
	if !staleVote(t, 1, func(s raft.StableStore) raft.StableStore { return s }) {
		t.Error("no vote for a stale candidate: does the library write a vote at once?")
	}
}
