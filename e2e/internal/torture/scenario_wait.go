package torture

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// thereAndBack pauses a replica that holds long polls on several topics, and meanwhile creates and
// deletes a channel in each topic. The replica thus learns of both changes together. The topics end
// up unchanged, but the polls must still return.
func thereAndBack(r *run, ctx context.Context) error {
	const (
		wait   = 14 * time.Second
		settle = 2 * time.Second
	)
	leader, asked := r.scene.Replicas[0], r.scene.Replicas[2]
	if err := r.scene.Lead(ctx, leader); err != nil {
		return err
	}
	ask := func(client string, replica *fleet.Replica, o history.Operation) history.Operation {
		o.Client = client
		o.Replica = replica.Name()
		return r.traffic.Ask(ctx, o)
	}
	topics := []string{"t-quiet-1", "t-quiet-2", "t-quiet-3", "t-quiet-4", "t-quiet-5"}
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for i, topic := range topics {
		ask("maker", leader, history.Operation{Action: history.CreateTopic, Topic: topic})
		waiter, o := fmt.Sprint("waiter-", i+1), history.Operation{
			Action: history.Lookup,
			Topic:  topic,
			Level:  "linearizable",
		}
		if known := ask(waiter, asked, o); known.Response != nil {
			o.Level = ""
			o.AfterIndex = known.Response.Index
			o.Wait = wait
			waiting.Go(func() { ask(waiter, asked, o) })
		}
	}
	fleet.Hold(ctx, settle)
	err := r.step(ctx, fault.Pause(asked), func() error {
		for _, topic := range topics {
			ask("maker", leader, history.Operation{Action: history.CreateChannel, Topic: topic, Channel: "c"})
			ask("maker", leader, history.Operation{Action: history.DeleteChannel, Topic: topic, Channel: "c"})
		}
		return nil
	})
	// The checks tolerate violations shortly after a fault, so wait until that period is over.
	fleet.Hold(ctx, settle+time.Second)
	for _, topic := range topics {
		ask("witness", asked, history.Operation{Action: history.Lookup, Topic: topic})
	}
	return err
}
