package recovery

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/apply"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/cluster/internal/report"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// Survivor describes the contents of a data path whose replica is not running.
type Survivor struct {
	Name, ID, Cluster string
	// LastIndex and LastTerm describe the last entry in the log.
	LastIndex uint64
	LastTerm  uint64
	// Registry describes the state after all entries in the log, committed or not.
	Registry api.RegistryStatus
	// Servers is the latest configuration in the log, sorted by name.
	Servers []Server
}

// Server is a replica in Raft's configuration.
type Server struct {
	Name  string // Name is empty if it is unknown.
	ID    string
	Votes bool
}

// Recover rewrites a data path so that its replica becomes the only member of a new cluster, with
// the same registry. The result describes the contents of the data path. Recover is the last resort
// for a cluster that has permanently lost its quorum. If dry is true, nothing is written. The
// replica must not be running.
//
// Every entry in the log is treated as committed, and entries that this replica never received are
// lost. The new cluster gets a new ID, so that the other replicas of the old cluster cannot rejoin
// with their data.
//
// Recover reads the whole log, and may block for seconds. An error that wraps cluster.ErrData describes
// what is wrong with the data path.
func Recover(dir string, dry bool, log *slog.Logger) (*Survivor, error) {
	return RecoverOn(host.Host{}, dir, dry, log)
}

// RecoverOn is like Recover, but every sync goes through h.
func RecoverOn(h host.Host, dir string, dry bool, log *slog.Logger) (*Survivor, error) {
	survivor, err := inspect(dir)
	if err != nil || dry {
		return survivor, err
	}
	data, err := storage.OpenDataPathOn(h, dir, "", false)
	if err != nil {
		return nil, err
	}
	defer data.Close()
	stores, err := storage.OpenStores(data, raftlog.Plain(log))
	if err != nil {
		return nil, err
	}
	return survivor, errors.Join(writeNewCluster(data, stores, log), stores.Close())
}

// inspect reads the newest snapshot and the whole log of a data path. It writes nothing.
func inspect(dir string) (*Survivor, error) {
	d, err := storage.OpenUnchanged(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, storage.DataError(dir, "holds no replica: set -data-path to the directory of a surviving replica")
	}
	if err != nil {
		return nil, err
	}
	defer d.Close()
	if d.Identity().Phase == storage.Leaving {
		return nil, storage.DataError(dir, "belongs to a replica that has left its cluster, or was about to join "+
			"another, and will be wiped at its next start: to recover its data, first remove \"reset\" and "+
			"\"checksum\" from %s", storage.IdentityFile)
	}
	contents, err := d.Verify()
	if err != nil {
		return nil, err
	}
	if d.Identity().Cluster == "" || (d.Identity().Phase != storage.Member && contents.Empty()) {
		return nil, storage.DataError(dir,
			"belongs to a replica that was never part of a cluster: there is nothing to recover")
	}
	r := replay{registry: fsm.New()}
	if err := contents.Replay(r.restore, r.apply); err != nil {
		return nil, err
	}
	s := &Survivor{
		Name:      d.Name,
		ID:        d.ID,
		Cluster:   d.Identity().Cluster,
		LastIndex: r.index,
		LastTerm:  r.term,
		Registry:  report.RegistryStatus(r.registry.State(), r.registry.Head().Counts()),
	}
	for _, server := range r.configuration.Servers {
		known, _ := r.registry.State().Replica(string(server.ID))
		s.Servers = append(s.Servers, Server{
			Name:  known.Name,
			ID:    string(server.ID),
			Votes: server.Suffrage == raft.Voter,
		})
	}
	slices.SortFunc(s.Servers, func(a, b Server) int { return strings.Compare(a.Name, b.Name) })
	return s, nil
}

// replay holds the result of applying a log without Raft.
type replay struct {
	registry      *fsm.Registry
	configuration raft.Configuration
	// index and term describe the last entry.
	index, term uint64
}

func (r *replay) restore(meta raft.SnapshotMeta, state io.Reader) error {
	r.configuration = meta.Configuration
	r.index = meta.Index
	r.term = meta.Term
	return r.registry.Restore(state)
}

func (r *replay) apply(entry *raft.Log) (err error) {
	r.index = entry.Index
	r.term = entry.Term
	switch entry.Type {
	case raft.LogCommand:
		_, err = r.registry.Apply(entry.Index, entry.Data)
	case raft.LogConfiguration:
		r.configuration = raft.DecodeConfiguration(entry.Data)
	}
	return err
}

// writeNewCluster writes the new cluster's ID, and then its configuration. If the process crashes
// between the two writes, Recover can be run again. Meanwhile the replicas of the old cluster
// already reject this replica because of the new ID.
func writeNewCluster(d *storage.DataPath, stores *storage.Stores, log *slog.Logger) error {
	// If Recover has run on this data path before, keep the former peers that the earlier run
	// recorded.
	former := slices.Clone(d.Identity().Former)
	// Ignore the error, because a damaged file just yields an empty table.
	table, _ := peers.LoadTable(d, d.Identity().Cluster, peers.TableConfig{})
	for _, peer := range table.All() {
		former = append(former, storage.FormerPeer{ID: peer.ID, Name: peer.Name, Addresses: peer.Where()})
	}
	err := d.Enter(storage.Member, func(me *storage.Identity) {
		me.Cluster = storage.RandomID()
		me.Peers = nil
		me.Former = former
	})
	if err != nil {
		return err
	}
	if _, err := stores.CloseGap(); err != nil {
		return storage.DataError(d.Dir, "cannot be repaired: %w: %s", err, storage.CheckDisk)
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID = raft.ServerID(d.ID)
	cfg.NoLegacyTelemetry = true
	cfg.Logger = raftlog.Plain(log)
	var failure error
	m := &apply.FSM{
		Registry:  fsm.New(),
		Progress:  new(await.Progress),
		Applied:   func(*fsm.Outcome, []byte) {},
		Restored:  func() {},
		Started:   func() {},
		OnFailure: func(err error) { failure = err },
	}
	_, transport := raft.NewInmemTransport("")
	err = raft.RecoverCluster(cfg, m, stores.Log, stores.Stable, stores.Snapshots, transport, raft.Configuration{
		Servers: []raft.Server{{ID: raft.ServerID(d.ID), Address: raft.ServerAddress(d.ID)}},
	})
	if err := errors.Join(failure, err); err != nil {
		return storage.DataError(d.Dir, "cannot be recovered: %w: %s", err, storage.CheckDisk)
	}
	return nil
}
