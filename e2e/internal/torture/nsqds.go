package torture

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// addConsumers starts two consumers of the common topic. Call it before any nsqd exists.
func (r *run) addConsumers(ctx context.Context) ([]*fleet.Consumer, error) {
	var all []*fleet.Consumer
	for _, channel := range []string{"archive", "metrics"} {
		// Create the channel first. Each nsqd then creates the channel together with the topic, so
		// the channel receives every message.
		_, err := fleet.Until(ctx, recoverTimeout, func() error {
			return r.scene.Replicas[0].Post(ctx, "/channel/create?topic="+fleet.Common+"&channel="+channel)
		})
		if err != nil {
			return nil, err
		}
		c, err := r.scene.AddConsumer(fleet.Common, channel)
		if err != nil {
			return nil, fmt.Errorf("add a consumer: %w", err)
		}
		all = append(all, c)
	}
	return all, nil
}

// addNsqds starts the real nsqds. Half of the regular nsqds connect to one replica, and the other
// half to all replicas. One additional nsqd connects through a balancer, and two more keep changing
// their address. In the recommended deployment, each of them connects to all replicas instead.
func (r *run) addNsqds(ctx context.Context, balancer *fleet.Balancer) error {
	r.watcher = r.scene.Watch(ctx)
	for i := range nsqds {
		know := r.scene.Replicas
		if i%2 == 0 && !r.Recommended {
			know = know[i/2%len(know) : i/2%len(know)+1]
		}
		n, err := r.scene.AddNsqd(ctx, know...)
		if err := r.track(ctx, n, err, know); err != nil {
			return err
		}
	}
	// This nsqd is connected to all replicas.
	twin := r.scene.Nsqds[1]
	r.sharedAddressNsqd = twin.Node.Name
	r.traffic.Share(twin)
	n, err := r.scene.NewNsqd(ctx, "balanced", r.lookupds(balancer.Address())...)
	if err := r.track(ctx, n, err, r.scene.Replicas); err != nil {
		return err
	}
	return errors.Join(r.addMoving(ctx, "traveller", r.traffic.Travel), r.addMoving(ctx, "mortal", r.traffic.Perish))
}

// lookupds returns the addresses that an nsqd connects to: those of all replicas in the recommended
// deployment, and otherwise the given ones.
func (r *run) lookupds(otherwise ...string) []string {
	if !r.Recommended {
		return otherwise
	}
	var all []string
	for _, replica := range r.scene.Replicas {
		all = append(all, replica.TCP())
	}
	return all
}

func (r *run) addMoving(ctx context.Context, name string, move func(*fleet.Nsqd)) error {
	n, err := r.scene.NewNsqd(ctx, name, r.lookupds(r.scene.Replicas[0].TCP(), r.scene.Replicas[1].TCP())...)
	if err != nil {
		return fmt.Errorf("add an nsqd that moves: %w", err)
	}
	move(n)
	return nil
}

// track starts publishing to an nsqd, and expects it to be listed from now on. err is the error
// from starting the nsqd. lookupds lists the replicas that the nsqd connects to.
func (r *run) track(ctx context.Context, n *fleet.Nsqd, err error, lookupds []*fleet.Replica) error {
	if err == nil {
		err = r.watcher.Expect(ctx, n)
	}
	if err != nil {
		return fmt.Errorf("add an nsqd: %w", err)
	}
	for _, replica := range lookupds {
		r.replicasOf[n.Node.Name] = append(r.replicasOf[n.Node.Name], replica.Name())
	}
	r.traffic.Publish(n)
	return nil
}
