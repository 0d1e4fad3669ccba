package cluster

import (
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// openData opens the data path and the stores of Raft, and repairs what a crash may have left in them.
func (r *Replica) openData() (err error) {
	if r.disk.data, err = storage.OpenDataPathOn(r.cfg.Host, r.cfg.DataPath, r.cfg.Name, r.cfg.NameGiven); err != nil {
		return err
	}
	data := r.disk.data
	r.lifecycle.atRelease(func() error { data.Close(); return nil })
	if r.network.keys, err = keys.Open(data); err != nil {
		return err
	}
	if _, err = r.network.keys.ReadFile(r.cfg.GossipKeyFile, r.log); err != nil {
		return err
	}
	if r.network.book, err = peers.LoadTable(data, data.Identity().Cluster, peers.TableConfig{}); err != nil {
		r.log.Warn("cannot read what was known of the other replicas", "file", storage.BookFile, "error", err)
	}
	r.network.book.RaftTimeout, r.network.book.Paused = r.cfg.RaftTimeout, r.cfg.paused
	if err := r.cfg.checkPorts(seeds(r.cfg, data)); err != nil {
		return err
	}
	r.cfg.findAddress(r.cfg.Host, seeds(r.cfg, data), r.network.book.Resolver.LookUpOwn)
	stores, err := storage.OpenStores(data, newHCLog(r.log))
	if err != nil {
		return err
	}
	r.disk.stores = stores
	r.lifecycle.atRelease(r.closeStores)
	r.disk.full = &fullDiskWatch{data: data, stores: stores, log: r.log, trySpace: stores.TrySpace}
	if r.cfg.hooks.trySpace != nil {
		r.disk.full.trySpace = r.cfg.hooks.trySpace
	}
	if err := closeGap(data, stores, r.log); err != nil {
		return err
	}
	r.disk.votes.Go(stores.Stable.Prepare) // beside the other steps that write, because some disks are slow
	if last, err := stores.Log.LastIndex(); err != nil || last == 0 || data.Identity().Phase != storage.Forming {
		return err
	}
	// This replica crashed after it had written the first entry of a new cluster. No other one is part of that yet.
	return data.Enter(storage.Member, func(*storage.Identity) {})
}
