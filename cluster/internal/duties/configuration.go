package duties

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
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
	if l.disk.DiskFull() != nil {
		// Failing to write a configuration would shut this replica down; see storage.ConfigurationWatch.
		// Failing to write a barrier only makes it step down, so that another voter can make the change.
		return cmp.Or[error](await.Future(ctx, l.raft.Barrier(configTimeout)), api.ErrDiskFull)
	}
	return await.Future(ctx, change())
}

// removeServer removes a server from Raft's configuration, unless the check function returns an
// error.
func (l *Leader) removeServer(id string, check func() error) error {
	return l.reconfigure(check, func() raft.IndexFuture {
		return l.raft.RemoveServer(raft.ServerID(id), 0, configTimeout)
	})
}

// removeLocked removes a server as one step of a larger change. The caller holds l.reconfiguring.
func (l *Leader) removeLocked(id string) error {
	return l.commitChange(func() raft.IndexFuture { return l.raft.RemoveServer(raft.ServerID(id), 0, configTimeout) })
}

// pilotRaft validates each of autopilot's decisions again before passing it to Raft, because
// autopilot decides on state that is up to a second old. For example, promoting a server that was
// removed in the meantime would add that server back as a dead voter.
type pilotRaft struct {
	*raft.Raft
	leader *Leader
}

// PilotRaft returns the Raft that autopilot uses.
func (l *Leader) PilotRaft() autopilot.Raft { return pilotRaft{l.raft, l} }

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

// AddVoter implements autopilot.Raft. It promotes a non-voter if that server responds and a
// majority of the enlarged set of voters responds too. If the ID is not that of a non-voter,
// AddVoter does nothing, because autopilot may repeat its request for a replica that was just
// promoted.
func (p pilotRaft) AddVoter(
	id raft.ServerID,
	address raft.ServerAddress,
	_ uint64,
	timeout time.Duration,
) raft.IndexFuture {
	err := p.leader.reconfigure(func() error {
		if err := checkNonvoter(p.leader.servers.All(), string(id)); err != nil {
			return err
		}
		voters := p.leader.servers.Voters()
		voters[string(id)] = true
		answering, err := p.leader.servers.CheckMajority(context.Background(), voters)
		if !answering[string(id)] {
			return api.Errorf(api.ErrRefused, "replica %s is not responding", p.leader.directory.NameOf(string(id)))
		}
		if err != nil {
			return err
		}
		return p.leader.makeRoomFor(context.Background(), string(id), answering)
	}, func() raft.IndexFuture { return p.Raft.AddVoter(id, address, 0, timeout) })
	if errors.Is(err, errNotNonvoter) {
		err = nil
	}
	return settled{err}
}

// DemoteVoter implements autopilot.Raft. It demotes a voter if a majority of the remaining voters
// responds.
func (p pilotRaft) DemoteVoter(id raft.ServerID, _ uint64, timeout time.Duration) raft.IndexFuture {
	return settled{p.leader.reconfigure(func() error {
		return p.leader.servers.CheckQuorumWithout(context.Background(), string(id))
	}, func() raft.IndexFuture { return p.Raft.DemoteVoter(id, 0, timeout) })}
}

// settled is a future whose result is already known.
type settled struct{ err error }

// Error implements raft.Future.
func (s settled) Error() error { return s.err }

// Index implements raft.IndexFuture. Autopilot does not use it.
func (settled) Index() uint64 { return 0 }
