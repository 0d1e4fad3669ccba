package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// loopback is where a stand-in listens, so that no other replica can reach it.
const loopback = "127.0.0.1"

// standIn holds what a stand-in has instead of a data path.
//
// A stand-in is a Replica that serves clients while the real replica cannot start, because its disk takes
// no writes. It has no log, no peers and no part in Raft, so it neither votes nor acknowledges entries.
// To the other replicas, the real replica is down.
type standIn struct {
	fault    error
	identity storage.Identity
	// registry holds the newest snapshot, and log holds the later entries, which may never have been
	// committed. As at the real replica, only the view applies them, so that they do not raise the index of
	// a response.
	registry *fsm.Registry
	log      *raft.InmemStore
}

// blankStandIn returns a stand-in that knows only the nsqds that connect to it.
func blankStandIn(cfg Config, fault error) *standIn {
	return &standIn{
		fault:    fault,
		identity: storage.Identity{ID: storage.RandomID(), Name: cfg.Name},
		registry: fsm.New(),
		log:      raft.NewInmemStore(),
	}
}

// readStandIn returns a stand-in with the registry that the data path holds. It writes nothing, and
// returns the error that Open would return for a data path that is damaged, in use or another replica's.
func readStandIn(cfg Config, fault error) (*standIn, error) {
	s := blankStandIn(cfg, fault)
	data, err := storage.OpenUnchanged(cfg.DataPath)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	defer data.Close()
	me := data.Identity()
	if me.Cluster == "" || me.Phase == storage.Leaving {
		return s, nil
	}
	if cfg.NameGiven && me.Name != cfg.Name {
		return nil, data.BelongsToAnother(cfg.Name)
	}
	contents, err := data.Verify()
	if err != nil {
		return nil, err
	}
	s.identity = storage.Identity{ID: me.ID, Name: me.Name, Cluster: me.Cluster, Phase: me.Phase}
	restore := func(_ raft.SnapshotMeta, state io.Reader) error { return s.registry.Restore(state) }
	return s, contents.Replay(restore, s.log.StoreLog)
}

// open starts the stand-in for the replica that cfg describes.
func (s *standIn) open(cfg Config) (*Replica, error) {
	listener, err := cfg.Host.Listen("tcp", loopback+":0")
	if err != nil {
		return nil, fmt.Errorf("listen on loopback: %w", err)
	}
	cfg.Listener = listener
	cfg.ClusterAdvertise = loopback
	cfg.Gossip = GossipConfig{Bind: loopback + ":0", Advertise: loopback, Given: true}
	cfg.Without.Ports = ""
	cfg.BootstrapExpect = 0
	cfg.Instruments = Instruments{}
	r, err := build(cfg, s.restore)
	if err != nil {
		return nil, err
	}
	for _, task := range []func(context.Context) error{
		r.sessions.WatchSilence,
		r.local.Run,
		r.detector.Run,
		r.reads.LeaderIndex.Run,
		r.reads.LinearizableIndex.Run,
		r.watchFindings,
	} {
		r.lifecycle.run(task)
	}
	return r, nil
}

// restore is the restoreFunc of a stand-in. It records no start, because no other replica learns of it.
func (s *standIn) restore(cfg *Config, _ *lifecycle) (*restored, error) {
	data, stores := storage.Placeholder(cfg.Host, cfg.DataPath, s.identity, s.fault)
	keyStore, err := openKeys(data, cfg.GossipKeyFile, cfg.Logger)
	if err != nil {
		return nil, err
	}
	lastStored, err := s.log.LastIndex()
	if err != nil {
		return nil, err
	}
	return &restored{
		stores:   &raftStores{Stores: stores, data: data},
		keys:     keyStore,
		peers:    loadPeers(*cfg, data, stores.Space),
		start:    start{at: time.Now(), incarnation: 1, lastIndex: lastStored},
		log:      s.log,
		registry: s.registry,
	}, nil
}

// Succeed makes this replica take over what its stand-in knows, apart from the open sessions. Pass those to
// ResumeSession afterwards.
func (r *Replica) Succeed(standIn *Replica) { r.local.Succeed(standIn.local) }

// ResumeSession continues a session of the stand-in at this replica. After an error, the caller must disconnect
// the nsqd, so that it registers again and gets the error itself.
func (r *Replica) ResumeSession(s *Session) (*Session, error) { return r.sessions.Resume(s) }
