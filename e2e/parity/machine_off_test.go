package parity

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// TestNewNsqdsWhileAMachineIsOff replaces the only nsqd with an empty one, three times, under traffic
// from examples/producer. Each new nsqd is listed while it still waits for the silent replica, and
// would create the topic without its channels. Both channels must get every message.
func TestNewNsqdsWhileAMachineIsOff(t *testing.T) {
	f := harness.NewFleet(t, 3)
	ctx := t.Context()
	bin := filepath.Join(t.TempDir(), "producer")
	must(t, harness.GoBuild("../../examples", bin, "./producer"))
	must(t, f.Form(ctx))
	s := newSite("ours", f, f.Replicas, []string{events})
	must(t, s.populate(ctx, 4))
	must(t, s.startNsqd(ctx, 0))
	publisher, err := f.Lab.Add("publisher")
	must(t, err)
	_, err = s.powerOff(2, publisher)
	must(t, err)

	stopTraffic := s.startTraffic(t, publisher, bin)
	for i, n := range s.nsqds {
		if i > 0 {
			old := s.nsqds[i-1]
			if out, err := f.Replicas[0].Lookupctl(ctx, "drain", old.IP+":4151", "--wait"); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			_, err := old.Process.Stop(ctx)
			must(t, err)
			// A publisher hears of a change at once only if the last one was over a second ago.
			must(t, fleet.Hold(ctx, 2*time.Second))
			must(t, n.Start())
		}
		must(t, await(ctx, stepTimeout, func() error {
			if listed, err := f.Replicas[0].Producers(ctx, events); err != nil || listed != 1 {
				return errors.Join(fmt.Errorf("%s has not created the topic", n.Name), err)
			}
			return nil
		}))
	}
	s.published = stopTraffic()
	must(t, s.awaitDelivery(ctx, stepTimeout))
}

// startTraffic runs examples/producer on a machine, and gives it 20 lines a second. The returned
// function stops the input, and returns the number of lines.
func (s *site) startTraffic(t *testing.T, machine *netlab.Node, producer string) (stop func() int) {
	t.Helper()
	fifo := filepath.Join(machine.Dir, "input")
	must(t, syscall.Mkfifo(fifo, 0o600))
	_, err := machine.Start("producer", "/bin/sh", "-c", `exec "$0" -topic "$1" -replicas "$2" <"$3"`,
		producer, events, strings.Join(s.addresses("4161"), ","), fifo)
	must(t, err)
	input, err := os.OpenFile(fifo, os.O_WRONLY, 0)
	must(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	lines := 0
	writer.Go(func() {
		defer input.Close()
		for fleet.Hold(ctx, 50*time.Millisecond) == nil {
			lines++
			if _, err := fmt.Fprint(input, "m", lines, "\n"); err != nil {
				t.Errorf("the producer has exited: %v", err)
				return
			}
		}
	})
	t.Cleanup(writer.Wait)
	return func() int {
		cancel()
		writer.Wait()
		return lines
	}
}
