package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// cutOff drops the traffic between the cluster ports of r and the other running replicas until heal
// is called. Gossip is not affected.
func (w *world) cutOff(r *cluster.Replica) {
	for _, other := range w.others(r) {
		w.cutLink(r, other)
	}
}

// cutLink is like cutOff for one pair of replicas.
func (w *world) cutLink(a, b *cluster.Replica) {
	link := simnet.Link{BlockedPorts: []uint16{cluster.ClusterPortNumber}}
	w.Net.SetLink(w.daemon(a).Machine, w.daemon(b).Machine, link)
}

// refuseDials keeps one replica from opening new connections to another until heal is called.
func (w *world) refuseDials(from, to *cluster.Replica) {
	link := simnet.Link{RefusedPorts: []uint16{cluster.ClusterPortNumber}}
	w.Net.SetOneWay(w.daemon(from).Machine, w.daemon(to).Machine, link)
}

func (w *world) heal() {
	w.Heal()
	w.drops.Store(nil)
}

var errDropped = errors.New("the test has dropped the message")

// message is a write to a connection between two replicas. Tests select messages by their content,
// which a link of package simnet cannot do. That does not work with TLS.
type message struct {
	// from and to are the addresses of the replicas' cluster ports.
	from, to string
	content  []byte
}

func (m message) isFrom(r *cluster.Replica) bool { return m.from == r.Port().Addr().String() }

func (m message) isTo(r *cluster.Replica) bool { return m.to == r.Port().Addr().String() }

// isAppend recognizes an AppendEntries by a field name in its MessagePack encoding.
func (m message) isAppend() bool { return bytes.Contains(m.content, []byte("PrevLogEntry")) }

// replicates reports whether m is an AppendEntries other than a heartbeat.
func (m message) replicates() bool {
	return m.isAppend() && !bytes.Contains(m.content, []byte("PrevLogEntry\x00"))
}

// isVoteRequest recognizes a RequestVote or a RequestPreVote.
func (m message) isVoteRequest() bool { return bytes.Contains(m.content, []byte("LastLogIndex")) }

func (m message) isCall() bool { return bytes.Contains(m.content, []byte(" HTTP/1.1\r\n")) }

// drop makes the writes of the selected messages fail until heal is called.
func (w *world) drop(selects func(message) bool) { w.drops.Store(&selects) }

// starve makes r receive heartbeats, but no entries, until heal is called.
func (w *world) starve(r *cluster.Replica) {
	w.drop(func(m message) bool { return m.isTo(r) && m.replicates() })
}

// tapMessages subjects the connections that a daemon opens to drop. from is the address of its cluster port.
func (w *world) tapMessages(h *host.Host, from string) {
	below := h.Network
	h.Network = cluster.WithDial(below, func(ctx context.Context, network, to string) (net.Conn, error) {
		conn, err := below.DialContext(ctx, network, to)
		if tcp, ok := conn.(host.TCPConn); ok {
			conn = tappedConn{tcp, w, from, conn.RemoteAddr().String()}
		}
		return conn, err
	})
}

type tappedConn struct {
	host.TCPConn
	world    *world
	from, to string
}

func (conn tappedConn) Write(p []byte) (int, error) {
	if drops := conn.world.drops.Load(); drops != nil {
		// A write to a closed connection must fail at once, even if the test delays messages: the transport
		// relies on that to get through the closed connections in Raft's pool.
		if _, err := conn.TCPConn.Write(nil); errors.Is(err, net.ErrClosed) {
			return 0, err
		}
		if (*drops)(message{conn.from, conn.to, p}) {
			return 0, errDropped
		}
	}
	return conn.TCPConn.Write(p)
}

// onLogSync calls hook before each sync of a replica's log, and fails the sync if hook returns an error.
// Unlike simulation.Disk, it spares the replica's other files.
func (w *world) onLogSync(r *cluster.Replica, hook func() error) { w.logSyncs.Store(r.Name(), hook) }

// fillDisk makes the writes to a replica's log fail for lack of space, until repairDisk is called.
func (w *world) fillDisk(r *cluster.Replica) {
	w.onLogSync(r, func() error { return cluster.DiskError("write", syscall.ENOSPC) })
}

func (w *world) repairDisk(r *cluster.Replica) { w.logSyncs.Delete(r.Name()) }

// tapLogSyncs subjects the daemon with the given name to onLogSync.
func (w *world) tapLogSyncs(h *host.Host, name string) {
	beforeSync(h, cluster.OnSync(storage.LogFile, func() error {
		if hook, ok := w.logSyncs.Load(name); ok {
			return hook.(func() error)()
		}
		return nil
	}))
}

// beforeSync adds a hook to a simulated host. It runs before the host's own hook.
func beforeSync(h *host.Host, hook func(path string) error) {
	below := h.SyncHook
	h.SyncHook = func(path string) error {
		if err := hook(path); err != nil {
			return err
		}
		return below(path)
	}
}
