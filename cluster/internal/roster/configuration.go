package roster

import (
	"cmp"
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// configTimeout bounds the commit of a configuration change. It allows for slow disks.
const configTimeout = requestTimeout

// reconfigure changes Raft's configuration. If the check function is not nil, reconfigure calls it
// first, and makes no change if check returns an error.
//
// Changes are serialized, so the conditions that the check function verified still hold when the
// change is made. hashicorp/raft could instead make the change conditional on a configuration
// index, but does not expose the current index.
func (l *Leader) reconfigure(check func() error, change func() raft.IndexFuture) error {
	l.reconfiguring.Lock()
	defer l.reconfiguring.Unlock()
	if check != nil {
		if err := check(); err != nil {
			return err
		}
	}
	return l.commitChange(change)
}

// commitChange makes a configuration change, and waits until it is committed.
func (l *Leader) commitChange(change func() raft.IndexFuture) error {
	ctx, cancel := context.WithTimeout(context.Background(), configTimeout)
	defer cancel()
	if l.Disk.Fault() != nil {
		// Failing to write a configuration would shut this replica down; see storage.ConfigurationWatch.
		// Failing to write a checkpoint only makes it step down, so that another voter can make the change.
		return cmp.Or[error](await.Future(ctx, l.appendCheckpoint()), api.ErrDiskFull)
	}
	return await.Future(ctx, change())
}

// appendCheckpoint appends an entry that changes nothing. A barrier would not do, because reads wait for the last
// committed entry to reach the registry.
func (l *Leader) appendCheckpoint() raft.Future {
	head := l.Registry.Head()
	return l.Raft.Apply(fsm.EncodeCommands(fsm.Checkpoint(head.Index(), head.Fingerprint())), configTimeout)
}

// removeServer removes a server from Raft's configuration, unless the check function returns an
// error.
func (l *Leader) removeServer(id string, check func() error) error {
	return l.reconfigure(check, func() raft.IndexFuture {
		return l.Raft.RemoveServer(raft.ServerID(id), 0, configTimeout)
	})
}

// removeLocked removes a server as one step of a larger change. The caller holds l.reconfiguring.
func (l *Leader) removeLocked(id string) error {
	return l.commitChange(func() raft.IndexFuture { return l.Raft.RemoveServer(raft.ServerID(id), 0, configTimeout) })
}

// errNotNonvoter means that a server cannot be promoted, because it already votes or has been
// removed.
var errNotNonvoter = errors.New("it is not a non-voter of this cluster")

// checkNonvoter returns errNotNonvoter unless the server with the given ID is a non-voter.
func checkNonvoter(servers map[string]raft.Server, id string) error {
	if s, in := servers[id]; !in || s.Suffrage != raft.Nonvoter {
		return errNotNonvoter
	}
	return nil
}
