package httpapi

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// Replica is the replica whose registry a Server serves; *cluster.Replica implements it. The methods may be called from
// many goroutines at once. They do not block unless their comments say so.
//
// An api.Error is answered with its code and message, fsm.ErrChannelNotFound with 404, fsm.ErrIndexTooOld with 410, and
// any other error with 500.
type Replica interface {
	Operations

	// ReadFresh returns a state that lacks nothing of a topic, or of all topics for "", that the
	// level requires. It blocks for 250 ms at most at consistency.Local, and for a second at most
	// at the other levels. A state of consistency.Local may have more than the log; then its
	// Committed differs.
	ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error)
	// Change proposes c and blocks until c is committed and applied here, ctx ends, or a timeout of
	// some seconds is over. After an error the change may still be committed.
	Change(ctx context.Context, c fsm.Change) error
	// Fingerprint returns the registry's fingerprint at a recent applied index, or at the newest one for index 0. It
	// blocks for up to a second if the index is not applied yet.
	Fingerprint(ctx context.Context, index uint64) (at uint64, fp fsm.Fingerprint, err error)
	// Status returns the answer of /cluster/status. It asks the other replicas, and blocks until
	// they have answered, ctx ends, or half a second is over.
	Status(ctx context.Context) api.Status

	// Ready reports whether this replica should get requests, and if not, the reason. It may have a
	// reason for yes, too.
	Ready() (ok bool, reason string)
	// WaitingFor returns why this replica is in no cluster, or not in the one that it was told to join; else "".
	WaitingFor() string
	// FreshAsOf returns a time: a state that is read afterwards has everything that was committed
	// by then. It returns the zero time if that is unknown.
	FreshAsOf() time.Time
	// Position returns the index up to which this replica has applied the log, the cluster's id,
	// and the leader's name, "" if there is none. lastContact is the time since this replica last
	// had applied all that the leader had committed: 0 on the leader, negative for never.
	Position() (applied uint64, cluster, leader string, lastContact time.Duration)
	// Watch returns a Watcher for changes of what the keys name.
	Watch(keys ...fsm.WatchKey) *fsm.Watcher
	// LastUpdate returns when the session last sent something, or the zero time for a session of another replica.
	LastUpdate(session fsm.SessionKey) time.Time
	// Tombstone returns when this replica applied the tombstone with that id, and when it ends.
	// Both are the zero time if there is none.
	Tombstone(id uint64) (since, until time.Time)
}

// Operations change the cluster, or save and restore the whole registry. They may block for seconds.
//
// A refusal (see api.AsPermanent) is answered with its reason, any other error as Replica says.
type Operations interface {
	// Join makes this replica look for its cluster at a gossip address. It reports whether the
	// replica is a member already.
	Join(ctx context.Context, address string) (member bool, err error)
	// Leave removes this replica from its cluster.
	Leave(ctx context.Context, force bool) error
	// Remove removes the dead replica with that name, or with that id, and returns its id.
	Remove(ctx context.Context, name, id string, force bool) (removed string, err error)
	// Transfer moves leadership to the replica with that name, or to any for "", and returns the new leader's name.
	Transfer(ctx context.Context, name string) (leader string, err error)
	// Keyring changes the keys that the replicas share, as action says, or nothing for "". It
	// returns what there is then.
	Keyring(ctx context.Context, action, fingerprint string) (api.Keyring, error)

	Backups
}
