package membership

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Machines that are cloned from an image with a data path in it all run the same replica. The members
// of a cluster reject such a copy (see peers.Table.Meet), but a replica that is alone has no peer to do
// that. It therefore looks for its copies itself, and keeps other replicas out while it finds any.

const (
	// copyReported is how long a copy is reported after the last handshake with it.
	copyReported = 3 * watchInterval
	// copyProbeTimeout bounds each search for copies.
	copyProbeTimeout = time.Second
	// maxCopies bounds the number of reported copies, because any program can pose as one.
	maxCopies = 8
)

// copies records the other processes that have this replica's ID. The zero value is empty.
type copies struct {
	mu sync.Mutex
	// met holds the last handshake with each process.
	met map[storage.Start]meeting
}

type meeting struct {
	address string
	time    time.Time
}

func (c *copies) add(hello peers.Hello) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.met == nil {
		c.met = make(map[storage.Start]meeting)
	}
	if _, known := c.met[hello.NewestStart()]; known || len(c.met) < maxCopies {
		c.met[hello.NewestStart()] = meeting{hello.Address, time.Now()}
	}
}

// addresses returns the sorted cluster addresses of the copies that were met recently.
func (c *copies) addresses() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.met, func(_ storage.Start, m meeting) bool { return time.Since(m.time) > copyReported })
	for _, m := range c.met {
		all = append(all, m.address)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// NoteCopy implements port.Handlers.Copy.
func (m *Membership) NoteCopy(hello peers.Hello) { m.copies.add(hello) }

// findCopies probes the replicas at the join addresses that may have this replica's ID. The probe also
// reveals this replica to a copy whose own join addresses do not lead here.
func (m *Membership) findCopies(ctx context.Context) {
	if len(m.Servers.All()) > 1 {
		return
	}
	addresses := m.Gossip.Lookalikes()
	if m.TLS != nil { // Each copy encrypts its gossip with keys of its own.
		addresses = append(addresses, m.OutsiderPorts()...)
	}
	ctx, cancel := context.WithTimeout(ctx, m.Peers.ScaleTimeout(copyProbeTimeout))
	defer cancel()
	probe := func(address string) (peers.Hello, error) { return m.Port.Probe(ctx, "", address) }
	for _, hello := range await.Gather(addresses, probe) {
		if me := m.Meta(); hello.ID == me.ID && hello.NewestStart() != startOf(me) {
			m.copies.add(hello)
		}
	}
}

func startOf(m gossip.Meta) storage.Start { return storage.Start{Number: m.Start, Nonce: m.Nonce} }

// Copied says where copies of this replica's data path are running. The result is "" if there are none,
// or if this replica has peers to reject them. Copied does not block.
func (m *Membership) Copied() string {
	addresses := m.copies.addresses()
	if len(addresses) == 0 || len(m.Servers.All()) > 1 {
		return ""
	}
	return "copies of the data path of " + m.Data.Name + " are running at " + strings.Join(addresses, ", ")
}

// copyCure tells the operator how to turn copies into separate replicas. diag.MergeAdvice does not
// apply, because its steps tell clusters apart by their IDs, which copies share.
func (m *Membership) copyCure() string {
	// Every copy has the original's name, so the original could not rejoin a copy once it is emptied.
	cure := "keep one copy, preferably the original machine; "
	if m.Data.Cluster() != "" { // Otherwise the copies have stored no topics, and have no leader for an import.
		// The command is not in backticks, because the console would put its own --addr first.
		cure += "first run lookupctl --addr KEPT import --from OTHER1,OTHER2, " +
			"which omits topics that it may not read without a token; only once KEPT has all topics, "
	}
	// An emptied replica that meets a remaining copy may keep calling that copy's address, and never join.
	return cure + "stop every other copy, and then run this on each to move its data aside: " +
		diag.ResetCommand(m.dataPath()) + "; also delete only those files from the image"
}

func (m *Membership) copyCondition() (condition diag.Condition, ok bool) {
	copied := m.Copied()
	if copied == "" {
		return condition, false
	}
	return diag.Condition{
		Kind:     diag.NoCluster,
		Severity: api.Problem,
		What:     "several machines run the same replica: " + copied,
		Why: "the usual cause is a machine image in which raftlookupd had already run; the copies cannot form a " +
			"cluster, so each lists only its own nsqds and topics",
		Do: m.copyCure(),
	}, true
}

// dataPath returns the data path in a form that does not depend on the working directory.
func (m *Membership) dataPath() string {
	if path, err := filepath.Abs(m.Data.Dir); err == nil {
		return path
	}
	return m.Data.Dir
}
