package environments

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// TestRollOutInPlace replaces three nsqlookupds in place, one at a time, while messages are
// flowing. Every machine gets the same flags, and the nsqds, the consumer and nsqadmin are left
// untouched. The first step is rolled back once. No message may be lost, nor a topic that only one
// nsqlookupd knows.
func TestRollOutInPlace(t *testing.T) {
	f := harness.NewFleet(t, 3)
	ctx := t.Context()
	stock := make(map[*fleet.Replica]*netlab.Process)
	startStock := func(r *fleet.Replica) {
		t.Helper()
		p, err := r.Node.Start("nsqlookupd", f.Programs().Nsqlookupd, "-broadcast-address", r.IP)
		if err != nil {
			t.Fatal(err)
		}
		stock[r] = p
		await(t, r.Name()+" has a lookupd", func() error { return lists(ctx, r) })
	}
	for _, r := range f.Replicas {
		startStock(r)
	}
	for range 2 {
		if _, err := f.AddNsqd(ctx, f.Replicas...); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Replicas[2].Create(ctx, "ahead"); err != nil { // a topic that no nsqd has
		t.Fatal(err)
	}
	consumer, err := f.AddConsumer(fleet.Common, "archive")
	if err != nil {
		t.Fatal(err)
	}
	admin := startAdmin(t, f)
	sent := publish(t, f)

	begin := time.Now()
	replace := func(r *fleet.Replica) {
		t.Helper()
		stop(t, stock[r])
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
		await(t, r.Name()+" has everything", func() error {
			return errors.Join(r.Ready(ctx), lists(ctx, r, "ahead"), hasNsqds(ctx, r, 2))
		})
		await(t, "nsqadmin sees all", admin)
	}
	replace(f.Replicas[0])
	stop(t, f.Replicas[0].Process) // roll back
	startStock(f.Replicas[0])
	await(t, "the nsqds are back", func() error { return hasNsqds(ctx, f.Replicas[0], 2) })
	for _, r := range f.Replicas {
		replace(r)
	}
	await(t, "all vote", func() error { return f.AllVote(ctx) })
	t.Logf("replaced in %s", time.Since(begin).Round(time.Second))
	want := sent()
	await(t, "all messages arrive", func() error {
		got, err := consumer.Messages()
		if err == nil && len(got) < want {
			err = fmt.Errorf("%d of %d messages have arrived", len(got), want)
		}
		return err
	})
}

// startAdmin starts an nsqadmin that uses the three machines. The returned function checks that it
// lists both nsqds for the common topic.
func startAdmin(t *testing.T, f *fleet.Fleet) (seesAll func() error) {
	t.Helper()
	node, err := f.Lab.Add("admin")
	if err != nil {
		t.Fatal(err)
	}
	var args []string
	for _, r := range f.Replicas {
		args = append(args, "-lookupd-http-address", r.IP+":4161")
	}
	if _, err := node.Start("nsqadmin", f.Programs().Nsqadmin, args...); err != nil {
		t.Fatal(err)
	}
	client := f.Lab.Client(5 * time.Second)
	return func() error {
		resp, err := client.Get("http://" + node.IP + ":4171/api/topics/" + fleet.Common)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		var topic struct{ Nodes []any }
		if err := json.NewDecoder(resp.Body).Decode(&topic); err != nil || len(topic.Nodes) != 2 {
			return fmt.Errorf("nsqadmin lists %d nsqds: %w", len(topic.Nodes), errors.Join(err))
		}
		return nil
	}
}

func stop(t *testing.T, p *netlab.Process) {
	t.Helper()
	if _, err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// lists checks that a lookupd responds and has the given topics.
func lists(ctx context.Context, r *fleet.Replica, topics ...string) error {
	for _, topic := range append(topics, "") {
		a, err := r.Get(ctx, "/channels?topic="+topic)
		if topic == "" {
			a, err = r.Get(ctx, "/topics")
		}
		if err != nil || a.Status != 200 {
			return fmt.Errorf("%s has no topic %q: %d, %w", r.Name(), topic, a.Status, errors.Join(err))
		}
	}
	return nil
}

// hasNsqds checks that a lookupd lists want producers of the common topic.
func hasNsqds(ctx context.Context, r *fleet.Replica, want int) error {
	if n, err := r.Producers(ctx, fleet.Common); err != nil || n != want {
		return fmt.Errorf("%s lists %d nsqds: %w", r.Name(), n, errors.Join(err))
	}
	return nil
}

// publish sends messages to the nsqds in turn until sent is called, which returns their number.
func publish(t *testing.T, f *fleet.Fleet) (sent func() int) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	n := 0
	wg.Go(func() {
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if err := f.Nsqds[n%len(f.Nsqds)].Publish(t.Context(), fleet.Common, fmt.Sprint("m", n)); err != nil {
					t.Error(err)
					return
				}
				n++
			}
		}
	})
	return func() int { cancel(); wg.Wait(); return n }
}
