package simulation_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

func TestLookupctlAvoidsAReplicaThatCannotCommit(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		isolated := c.Without(leader)[0]
		w.Partition(isolated)
		time.Sleep(5 * time.Second)
		both := func(args ...string) (string, error) {
			addresses := isolated.HTTPAddress() + "," + leader.HTTPAddress()
			return w.Lookupctl(w.Operator, append([]string{"--addr", addresses}, args...)...)
		}

		_, err := isolated.Lookupctl("topic", "create", "lost")
		if err == nil || !strings.Contains(err.Error(), "the change was not sent") {
			w.Errorf("a write to the isolated replica: %v", err)
		}
		_, err = both("topic", "create", "orders")
		w.Must(err)
		if topics, err := isolated.Topics(); err != nil || len(topics) > 0 {
			w.Errorf("the isolated replica's view has the topics %v, %v", topics, err)
		}
		if out, err := both("topics"); err != nil || !slices.Contains(strings.Fields(out), "orders") {
			w.Errorf("topics: %q, %v", out, err)
		}
		if _, err := both("lookup", "orders"); err != nil {
			w.Errorf("lookup: %v", err)
		}
	})
}

// doctor and can-restart judge the deployment by the sessions in /cluster/nsqds.
func TestSessionsDoNotComeFromTheView(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		isolated := c.Without(c.AwaitLeader())[0]
		w.StartNsqd(w.AddMachine("nsqd"), c.TCPAddresses()...)
		time.Sleep(time.Second)
		before, err := isolated.Get("/cluster/nsqds")
		w.Must(err)
		w.Partition(isolated)
		time.Sleep(5 * time.Second)
		if after, err := isolated.Get("/cluster/nsqds"); err != nil || !slices.Equal(after.Body, before.Body) {
			w.Errorf("got %s, %v; want %s", after.Body, err, before.Body)
		}

		isolated.Kill()
		w.Must(isolated.Start())
		time.Sleep(5 * time.Second)
		if response, err := isolated.Get("/cluster/nsqds"); err == nil {
			w.Errorf("a replica that has not caught up returned %s", response.Body)
		}
	})
}
