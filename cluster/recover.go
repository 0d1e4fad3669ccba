package cluster

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// Survivor describes the contents of a data path whose replica is not running.
type Survivor struct {
	Name, ID, Cluster string
	LastIndex         uint64             // of the log
	LastTerm          uint64             // of the last entry
	Registry          api.RegistryStatus // after all entries of the log, committed or not
	Servers           []Server           // of the newest configuration in the log, sorted by name
}

// Server is a replica in Raft's configuration of a cluster.
type Server struct {
	Name  string // "" if it is not known
	ID    string
	Votes bool
}

// Recover makes the replica of a data path the only member of a new cluster with the same registry. It returns what the
// data path holds. It is for a cluster that has lost the majority of its voters for good. With dry it writes nothing.
// The replica must not be running.
//
// All entries in the log count as committed then. Entries that this replica has not received are lost. The new cluster
// has a new id, so that the other replicas of the old one cannot return with their data.
//
// Recover reads the whole log, and may block for seconds. An ErrData says what is wrong with the data path.
func Recover(dir string, dry bool, log *slog.Logger) (*Survivor, error) {
	survivor, err := inspect(dir)
	if err != nil || dry {
		return survivor, err
	}
	data, err := storage.OpenDataPath(dir, "", false)
	if err != nil {
		return nil, err
	}
	defer data.Close()
	stores, err := storage.OpenStores(data, logging.HCLog(log, "raft"))
	if err != nil {
		return nil, err
	}
	return survivor, errors.Join(writeNewCluster(data, stores, log), stores.Close())
}

// inspect reads the newest snapshot and the whole log of a data path. It writes nothing.
func inspect(dir string) (*Survivor, error) {
	d, err := storage.OpenUnchanged(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, storage.DataError(dir, "holds no replica: give the -data-path of one that survived")
	}
	if err != nil {
		return nil, err
	}
	defer d.Close()
	if d.Identity().Phase == storage.Leaving {
		return nil, storage.DataError(dir, "belongs to a replica that has left its cluster, or was about to join "+
			"another, and is blank after its next start: to recover what it held before, take \"reset\" out of %s "+
			"first, and \"checksum\" too", storage.IdentityFile)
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
		return nil, d.Damaged("the log or the newest snapshot", err)
	}
	s := &Survivor{
		Name:      d.Name,
		ID:        d.ID,
		Cluster:   d.Identity().Cluster,
		LastIndex: r.index,
		LastTerm:  r.term,
		Registry:  registryStatus(r.registry.State()),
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

// replay holds the result of a log that is applied without Raft.
type replay struct {
	registry      *fsm.Registry
	configuration raft.Configuration
	index, term   uint64 // of the last entry
}

func (r *replay) restore(meta raft.SnapshotMeta, state io.Reader) error {
	r.configuration = meta.Configuration
	r.index = meta.Index
	r.term = meta.Term
	return r.registry.Restore(state)
}

func (r *replay) apply(entry *raft.Log) (err error) {
	r.index, r.term = entry.Index, entry.Term
	switch entry.Type {
	case raft.LogCommand:
		_, err = r.registry.Apply(entry.Index, entry.Data)
	case raft.LogConfiguration:
		r.configuration = raft.DecodeConfiguration(entry.Data)
	}
	return err
}

// writeNewCluster writes the id of the new cluster, and then its configuration. After a crash in between Recover can
// run again, and the replicas of the old cluster already refuse this one.
func writeNewCluster(d *storage.DataPath, stores *storage.Stores, log *slog.Logger) error {
	former := slices.Clone(d.Identity().Former)                              // They remain if Recover runs twice.
	book, _ := peers.LoadTable(d, d.Identity().Cluster, peers.TableConfig{}) // A damaged file gives an empty book.
	for _, peer := range book.All() {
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
		return storage.DataError(d.Dir, "cannot be put in order: %w: %s", err, storage.CheckDisk)
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.NoLegacyTelemetry, cfg.Logger = raft.ServerID(d.ID), true, logging.HCLog(log, "raft")
	var failure error
	m := &raftFSM{
		registry: fsm.New(),
		progress: new(await.Progress),
		applied:  func(*fsm.Outcome) {},
		restored: func() {},
		started:  func() {},
		failed:   func(err error) { failure = err },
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
