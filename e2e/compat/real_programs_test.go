package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// world is a lookupd with two nsqds and an nsqadmin connected to it.
type world struct {
	*harness.Lookupd
	one, two *harness.Nsqd
	admin    *harness.Nsqadmin
}

// TestRealPrograms runs NSQ's unmodified programs, from the current and earlier releases, against a
// replica.
func TestRealPrograms(t *testing.T) {
	t.Parallel()
	t.Run("1.3.0", func(t *testing.T) { testPrograms(t, harness.Program("nsqd"), harness.Program("nsqadmin")) })
	for _, version := range releases.OlderNSQ() {
		t.Run(version, func(t *testing.T) {
			testPrograms(t, harness.OlderNSQ(t, version, "nsqd"), harness.OlderNSQ(t, version, "nsqadmin"))
		})
	}
}

func testPrograms(t *testing.T, nsqd, nsqadmin string) {
	l := harness.StartRaftlookupd(t)
	w := &world{
		Lookupd: l,
		one:     harness.StartNsqdBinary(t, nsqd, l.TCP),
		two:     harness.StartNsqdBinary(t, nsqd, l.TCP),
		admin:   harness.StartNsqadminBinary(t, nsqadmin, l),
	}
	harness.Eventually(t, harness.Timeout, func() error { return l.HasNodes(w.one.TCP, w.two.TCP) })
	t.Run("consumers find all messages", w.testConsumers)
	t.Run("a new topic is found", w.testNewTopic)
	t.Run("nsqadmin lists", w.testAdminLists)
	t.Run("nsqadmin creates", w.testAdminCreates)
	t.Run("nsqadmin deletes", w.testAdminDeletes)
	t.Run("nsqadmin tombstones", w.testAdminTombstones)
	t.Run("an nsqd leaves", w.testNsqdLeaves)
}

func (w *world) testConsumers(t *testing.T) {
	const topic = "events"
	dir := t.TempDir()
	archiver := harness.StartProcess(t, "nsq_to_file", harness.Program("nsq_to_file"), "-topic",
		topic, "-channel", "archive",
		"-lookupd-http-address", w.HTTP, "-output-dir", dir, "-sync-interval", "100ms",
		"-consumer-opt", "lookupd_poll_interval,100ms")
	in := harness.StartConsumer(t, w.Lookupd, topic, "workers")
	nsqds := []*harness.Nsqd{w.one, w.two}
	for _, n := range nsqds {
		if err := n.Post("/topic/create?topic="+topic, ""); err != nil {
			t.Fatal(err)
		}
	}
	// An nsqd copies a message only to the channels that exist when it is published.
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(w.one.HasChannels(topic, "archive", "workers"),
			w.two.HasChannels(topic, "archive", "workers"))
	})
	var sent []string
	for i := range 100 {
		sent = append(sent, fmt.Sprintf("message %d", i))
		if err := nsqds[i%2].Publish(topic, sent[i]); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(in.Has(sent), harness.ReadLines(dir).Has(sent))
	})
	if code := archiver.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code of nsq_to_file %d", code)
	}
}

func (w *world) testNewTopic(t *testing.T) {
	in := harness.StartConsumer(t, w.Lookupd, "late", "workers")
	if err := w.two.Publish("late", "first"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return w.HasProducers("late", w.two.TCP) })
	harness.Eventually(t, harness.Timeout, func() error { return in.Has([]string{"first"}) })
	harness.Eventually(t, harness.Timeout, func() error {
		a, err := w.Lookup("late")
		if err == nil && !harness.SameSet(a.Channels, []string{"workers"}) {
			err = fmt.Errorf("channels %v", a.Channels)
		}
		return err
	})
}

func (w *world) testAdminLists(t *testing.T) {
	var topics, nodes, events harness.AdminResponse
	err := errors.Join(w.admin.Do(http.MethodGet, "/api/topics", "", &topics),
		w.admin.Do(http.MethodGet, "/api/nodes", "", &nodes),
		w.admin.Do(http.MethodGet, "/api/topics/events", "", &events))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	if err := json.Unmarshal(topics.Topics, &names); err != nil || !harness.SameSet(names, []string{"events", "late"}) {
		t.Errorf("topics %s, %v", topics.Topics, err)
	}
	var addresses []string
	for _, n := range nodes.Nodes {
		addresses = append(addresses, fmt.Sprintf("%s:%d", n.BroadcastAddress, n.TCPPort))
		if len(n.Topics) == 0 || n.Topics[0].Topic != "events" {
			t.Errorf("topics of %s: %+v", addresses[len(addresses)-1], n.Topics)
		}
	}
	if !harness.SameSet(addresses, []string{w.one.TCP, w.two.TCP}) {
		t.Errorf("nodes %v", addresses)
	}
	if len(events.Nodes) != 2 || len(events.Channels) != 2 || events.MessageCount != 100 {
		t.Errorf("topic events: %+v", events)
	}
}

func (w *world) testAdminCreates(t *testing.T) {
	if err := w.admin.Do(http.MethodPost, "/api/topics", `{"topic":"made","channel":"ready"}`, nil); err != nil {
		t.Fatal(err)
	}
	a, err := w.Lookup("made")
	if err != nil || len(a.Producers) != 0 || !harness.SameSet(a.Channels, []string{"ready"}) {
		t.Errorf("made: %+v, %v", a, err)
	}
	// An nsqd asks its lookupds for the channels of a new topic (nsqio/nsq, nsqd/nsqd.go).
	if err := w.one.Post("/topic/create?topic=made", ""); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(w.one.HasChannels("made", "ready"), w.HasProducers("made", w.one.TCP))
	})
}

func (w *world) testAdminDeletes(t *testing.T) {
	if err := w.one.Post("/topic/create?topic=doomed", ""); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return w.HasProducers("doomed", w.one.TCP) })
	if err := w.admin.Do(http.MethodPost, "/api/topics", `{"topic":"doomed","channel":"c"}`, nil); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return w.one.HasChannels("doomed", "c") })
	if err := w.admin.Do(http.MethodDelete, "/api/topics/doomed/c", "", nil); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		channels, err := w.Channels("doomed")
		if err == nil && len(channels) > 0 {
			err = fmt.Errorf("channels %v", channels)
		}
		return errors.Join(err, w.one.HasChannels("doomed"), w.HasProducers("doomed", w.one.TCP))
	})
	if err := w.admin.Do(http.MethodDelete, "/api/topics/doomed", "", nil); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		a, err := harness.Request(w.Client, http.MethodGet, "http://"+w.HTTP+"/lookup?topic=doomed", "")
		if err == nil && a.Status != http.StatusNotFound {
			err = fmt.Errorf("/lookup of a deleted topic: %d %s", a.Status, a.Body)
		}
		return errors.Join(err, w.one.HasNoTopic("doomed"))
	})
}

func (w *world) testAdminTombstones(t *testing.T) {
	for _, n := range []*harness.Nsqd{w.one, w.two} {
		if err := n.Post("/topic/create?topic=tombstoned", ""); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error { return w.HasProducers("tombstoned", w.one.TCP, w.two.TCP) })
	if err := w.admin.Do(http.MethodDelete, "/api/nodes/"+w.one.NodeName(), `{"topic":"tombstoned"}`, nil); err != nil {
		t.Fatal(err)
	}
	// nsqadmin has deleted the topic on that nsqd, so lookups must already omit it.
	if err := w.HasProducers("tombstoned", w.two.TCP); err != nil {
		t.Error(err)
	}
	if err := errors.Join(w.one.HasNoTopic("tombstoned"), w.two.HasChannels("tombstoned")); err != nil {
		t.Error(err)
	}
}

func (w *world) testNsqdLeaves(t *testing.T) {
	if err := w.HasProducers("events", w.one.TCP, w.two.TCP); err != nil {
		t.Fatal(err)
	}
	if code := w.one.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code of nsqd %d", code)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(w.HasProducers("events", w.two.TCP), w.HasProducers("made"), w.HasNodes(w.two.TCP))
	})
}
