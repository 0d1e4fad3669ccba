package cluster

import "github.com/raftlookupd/raftlookupd/cluster/internal/keys"

// CheckKeyFile returns the error that Open would return for this Config.GossipKeyFile.
func CheckKeyFile(path string) error { return keys.CheckFile(path) }

// CheckDataPath returns an error if the replica could not start again from its data path. It reads
// and writes the disk.
func (r *Replica) CheckDataPath() error { return r.view.Stores.CheckRestart() }
