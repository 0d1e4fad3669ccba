package keys

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// every is how often a Keeper looks whether a server lacks the newest keys.
const every = 200 * time.Millisecond

// Keeper gives the keys of a cluster to all its servers, and replaces them. Only that of the leader works.
type Keeper struct {
	store   *Store
	cluster Cluster
	replica Replicas
	tls     certs.Use // of the cluster port
	log     *slog.Logger
	rounds  rounds
	// stepping is held during a change of the keys, and while a newcomer gets them and is added.
	// Otherwise the cluster could take two steps in between, and the newcomer would be locked out.
	stepping await.Mutex
}

// Cluster tells a Keeper about the cluster of this replica. Its methods must not block.
type Cluster interface {
	ClusterID() string      // "" for none
	OtherServers() []string // ids of all servers but this replica
	NameOf(id string) string
}

// Replicas reaches the other replicas.
type Replicas interface {
	// GiveKeys has a replica store k, and returns what it has then. That is k, or newer keys. It
	// blocks until the disk there has them.
	GiveKeys(ctx context.Context, id string, k Keys) (has Keys, err error)
}

// NewKeeper returns a Keeper of the keys in a Store.
func NewKeeper(s *Store, c Cluster, r Replicas, tls certs.Use, log *slog.Logger) *Keeper {
	k := &Keeper{store: s, cluster: c, replica: r, tls: tls, log: log}
	k.rounds.reset()
	return k
}

// Distribute brings the cluster's keys to every server, and takes the next step when all have confirmed the last one:
// see Keys. It makes the first keys of a cluster. It runs until the context ends.
func (k *Keeper) Distribute(ctx context.Context) {
	k.rounds.reset()
	lines := logging.Repeats{Every: logging.RepeatEvery}
	for ctx.Err() == nil {
		again, err := k.round(ctx, &lines)
		if err != nil {
			if _, ok := lines.Pass(time.Now(), ""); ok {
				k.log.Warn("the keys of the cluster are not stored, and will be tried again", "error", err)
			}
		}
		if !again || err != nil {
			await.Sleep(ctx, every)
		}
	}
}

// round gives the present keys to the servers that lack them. It returns true if it has changed the keys, because all
// servers had the former ones.
func (k *Keeper) round(ctx context.Context, lines *logging.Repeats) (again bool, err error) {
	cluster := k.cluster.ClusterID()
	if cluster == "" {
		return false, nil
	}
	now := k.store.Get(cluster)
	if len(now.Members.Keys) == 0 {
		return true, k.replace(now, First(cluster))
	}
	var wg sync.WaitGroup
	for _, id := range k.rounds.lacking(k.cluster.OtherServers(), now) {
		wg.Go(func() {
			if err := k.give(ctx, id, now); err != nil && ctx.Err() == nil {
				if _, ok := lines.Pass(time.Now(), id); ok {
					k.log.Warn("a replica has not got the newest keys of the cluster, and will be asked again",
						"name", k.cluster.NameOf(id), "error", err)
				}
			}
		})
	}
	wg.Wait()
	k.stepping.Lock()
	defer k.stepping.Unlock()
	next, more := k.next(now)
	if !more || len(k.rounds.lacking(k.cluster.OtherServers(), now)) > 0 || ctx.Err() != nil {
		return false, nil
	}
	return true, k.replace(now, next)
}

// next returns what follows once every server has the keys. If TLS is required, all can get a key for gossip.
func (k *Keeper) next(now Keys) (next Keys, more bool) {
	next, more = now.Next()
	if !more && len(now.Gossip.Keys) == 0 && k.tls == certs.RequiresTLS {
		next.Gossip = k.firstForGossip()
		return now.Changed(next)
	}
	return next, more
}

// firstForGossip returns the ring with which the cluster takes over from -gossip-key-file, or a new one.
func (k *Keeper) firstForGossip() Ring {
	if r := k.store.File(); len(r.Keys) > 0 {
		return r
	}
	return Ring{}.With(New())
}

// Admit gives the keys to a newcomer. Until done is called, the cluster takes no step that would lock it out.
func (k *Keeper) Admit(ctx context.Context, id string) (done func(), err error) {
	k.stepping.Lock()
	if cluster := k.cluster.ClusterID(); cluster != "" {
		err = errors.New("the cluster has not created its keys yet")
		if now := k.store.Get(cluster); now.Cluster != "" {
			err = k.give(ctx, id, now)
		}
	}
	return k.stepping.Unlock, err
}

// give has a replica store the keys.
func (k *Keeper) give(ctx context.Context, id string, now Keys) error {
	has, err := k.replica.GiveKeys(ctx, id, now)
	switch {
	case err != nil || has.Step <= now.Step:
	case slices.Contains(k.cluster.OtherServers(), id): // a former leader has given it newer ones, but not to all
		err = k.replace(now, has)
	default:
		err = errors.New("it has newer keys than the leader: move its data path away, and start it with an empty one")
	}
	k.rounds.set(id, has, err)
	return err
}

// replace stores the next keys, unless the keys have changed meanwhile.
func (k *Keeper) replace(from, to Keys) error {
	return k.store.Update(func(now Keys) (Keys, error) {
		if now.Cluster == from.Cluster && !now.Equal(from) {
			return now, nil
		}
		return to, nil
	})
}
