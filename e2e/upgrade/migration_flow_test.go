package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// flowPause is the interval between two published messages.
const flowPause = 5 * time.Millisecond

// startReaders starts a go-nsq consumer and nsq_to_file on the flow's topic, and waits until both
// are connected to every nsqd.
func (m *migration) startReaders(t *testing.T, addresses []string) (stop func()) {
	t.Helper()
	dir := t.TempDir()
	args := []string{"-topic", flowTopic, "-channel", "archive", "-output-dir", dir, "-sync-interval", "100ms",
		"-consumer-opt", "lookupd_poll_interval,100ms",
		"-consumer-opt", "msg_timeout," + harness.RedeliveryDelay.String()}
	for _, a := range addresses {
		args = append(args, "-lookupd-http-address", a)
	}
	m.archives = append(m.archives, dir)
	archiver := harness.StartProcess(t, "nsq_to_file", harness.Program("nsq_to_file"), args...)
	stopWorkers := harness.ConsumeInto(t, flowTopic, "workers", addresses, m.workers)
	for _, n := range m.nsqds {
		harness.Eventually(t, harness.Timeout, func() error { return hasReaders(n, len(m.archives)) })
	}
	return func() {
		stopWorkers()
		if code := archiver.Stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of nsq_to_file %d", code)
		}
	}
}

// hasReaders checks that the channels workers and archive have want clients each.
func hasReaders(n *harness.Nsqd, want int) error {
	var stats struct {
		Topics []struct {
			Channels []struct {
				Name    string            `json:"channel_name"`
				Clients []json.RawMessage `json:"clients"`
			} `json:"channels"`
		} `json:"topics"`
	}
	if err := n.Get("/stats?format=json&topic="+flowTopic, &stats); err != nil {
		return err
	}
	got := map[string]int{}
	for _, topic := range stats.Topics {
		for _, c := range topic.Channels {
			got[c.Name] = len(c.Clients)
		}
	}
	if !maps.Equal(got, map[string]int{"workers": want, "archive": want}) {
		return fmt.Errorf("readers at nsqd %s: %v, want %d of each", n.TCP, got, want)
	}
	return nil
}

// startFlow keeps publishing to the nsqds in turn. stop ends the flow and returns the messages
// sent.
func (m *migration) startFlow(t *testing.T) (stop func() (sent []string)) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var sent []string
	wg.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			message := fmt.Sprintf("message %d", i)
			if err := m.nsqds[i%len(m.nsqds)].Publish(flowTopic, message); err != nil {
				t.Error(err)
				return
			}
			sent = append(sent, message)
			harness.Sleep(ctx, flowPause)
		}
	})
	t.Cleanup(func() { cancel(); wg.Wait() })
	return func() []string { cancel(); wg.Wait(); return sent }
}

// sameNames checks that ours has exactly the union of the topics and channels of old.
func sameNames(old []*harness.Lookupd, ours *harness.Lookupd) error {
	want, err := harness.TopicsAndChannels(old...)
	if err != nil {
		return err
	}
	got, err := harness.TopicsAndChannels(ours)
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("%s has %v, the old ones have %v", ours.Name, got, want)
	}
	return err
}

// sameProducers checks that old and ours list the same producers for each of old's topics.
func sameProducers(old, ours *harness.Lookupd) error {
	topics, err := old.Topics()
	if err != nil {
		return err
	}
	for _, topic := range topics {
		a, err := old.Lookup(topic)
		if err != nil {
			return err
		}
		if err := ours.HasProducers(topic, harness.Keys(a.Producers)...); err != nil {
			return err
		}
	}
	return nil
}
