package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// bareNodes is the size of the bare Raft cluster.
const bareNodes = 3

// bareCluster runs hashicorp/raft without any of raftlookupd's code: three nodes in this process,
// connected over loopback TCP, each with the same on-disk log store as a replica. Its commit rate
// is the upper bound for raftlookupd's.
type bareCluster struct {
	dir    string
	nodes  []*bareNode
	leader *bareNode
}

type bareNode struct {
	*raft.Raft
	// applied counts the entries that the node has applied.
	applied atomic.Int64
	bolt    *raftboltdb.BoltStore
	wire    *raft.NetworkTransport
}

func startBare(dir string) (*bareCluster, error) {
	dir, err := os.MkdirTemp(dir, "bare-")
	if err != nil {
		return nil, err
	}
	c := &bareCluster{dir: dir}
	var servers []raft.Server
	for i := range bareNodes {
		id := raft.ServerID(fmt.Sprintf("n%d", i+1))
		n, err := newBareNode(filepath.Join(dir, string(id)+".db"), id)
		if err != nil {
			c.close()
			return nil, err
		}
		c.nodes = append(c.nodes, n)
		servers = append(servers, raft.Server{ID: id, Address: n.wire.LocalAddr()})
	}
	err = c.nodes[0].BootstrapCluster(raft.Configuration{Servers: servers}).Error()
	if err == nil {
		err = c.elect()
	}
	if err != nil {
		c.close()
		return nil, fmt.Errorf("start bare Raft: %w", err)
	}
	return c, nil
}

func newBareNode(path string, id raft.ServerID) (*bareNode, error) {
	const pool, timeout, cached = 3, 5 * time.Second, 1024
	n := &bareNode{}
	var err error
	n.bolt, err = raftboltdb.New(raftboltdb.Options{Path: path,
		BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}})
	if err != nil {
		return nil, err
	}
	log, err := raft.NewLogCache(cached, n.bolt)
	if err != nil {
		return nil, errors.Join(err, n.bolt.Close())
	}
	if n.wire, err = raft.NewTCPTransport("127.0.0.1:0", nil, pool, timeout, io.Discard); err != nil {
		return nil, errors.Join(err, n.bolt.Close())
	}
	c := raft.DefaultConfig()
	c.LocalID = id
	c.Logger = hclog.NewNullLogger()
	c.NoLegacyTelemetry = true
	c.MaxAppendEntries = 256
	// A short CommitTimeout lets followers learn of the last commit quickly.
	c.CommitTimeout = 5 * time.Millisecond
	n.Raft, err = raft.NewRaft(c, (*bareMachine)(n), log, n.bolt, raft.NewDiscardSnapshotStore(), n.wire)
	if err != nil {
		return nil, errors.Join(err, n.wire.Close(), n.bolt.Close())
	}
	return n, nil
}

func (c *bareCluster) elect() error {
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		for _, n := range c.nodes {
			if n.State() == raft.Leader && n.VerifyLeader().Error() == nil {
				c.leader = n
				return nil
			}
		}
	}
	return errors.New("no leader")
}

// commit appends one entry and waits until the leader has applied it.
func (c *bareCluster) commit(entry []byte) error { return c.leader.Apply(entry, waitTimeout).Error() }

// flood commits count copies of the entry, with pipelining. The call returns when all nodes have
// applied every copy.
func (c *bareCluster) flood(entry []byte, count int) error {
	// This matches raftlookupd, where each of three replicas keeps four entries in flight.
	const inFlight = 12
	waiting := make(chan raft.ApplyFuture, inFlight)
	done := make(chan error, 1)
	before := c.leader.applied.Load()
	go func() {
		var err error
		for future := range waiting {
			err = errors.Join(err, future.Error())
		}
		done <- err
	}()
	for range count {
		waiting <- c.leader.Apply(entry, waitTimeout)
	}
	close(waiting)
	if err := <-done; err != nil {
		return err
	}
	for _, n := range c.nodes {
		for deadline := time.Now().Add(waitTimeout); n.applied.Load() < before+
			int64(count); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				return errors.New("a bare Raft node did not apply the entries in time")
			}
		}
	}
	return nil
}

func (c *bareCluster) close() {
	for _, n := range c.nodes {
		_ = n.Shutdown().Error()
		_ = n.wire.Close()
		_ = n.bolt.Close()
	}
	_ = os.RemoveAll(c.dir)
}

// bareMachine is a Raft FSM that only counts entries.
type bareMachine bareNode

func (m *bareMachine) Apply(*raft.Log) any {
	m.applied.Add(1)
	return nil
}

func (m *bareMachine) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (m *bareMachine) Restore(r io.ReadCloser) error       { return r.Close() }

// bareChange is the size in bytes of one registration in raftlookupd's log. bareBatch is the number
// of such changes in each entry of the bare Raft benchmark.
const (
	bareChange = 40
	bareBatch  = 256
)

// bareStorm measures bare Raft on the same amount of data that raftlookupd commits during a
// registration storm.
func (b *bench) bareStorm(to *figure) error {
	c, err := startBare(b.dir)
	if err != nil {
		return err
	}
	defer c.close()
	entry := make([]byte, bareBatch*bareChange)
	entries := max(1, b.sizes.nsqds*b.sizes.topics/bareBatch)
	// Warm up first.
	if err := c.flood(entry, max(1, entries/10)); err != nil {
		return err
	}
	m, err := startMeter()
	if err != nil {
		return err
	}
	if err := c.flood(entry, entries); err != nil {
		return err
	}
	used, err := m.stop()
	to.values = append(to.values, float64(entries*bareBatch)/used.wall.Seconds())
	to.cost = to.cost.plus(used.inProcess())
	return err
}
