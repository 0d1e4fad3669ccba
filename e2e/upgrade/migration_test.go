package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const (
	flowTopic     = "events"
	longTombstone = "5m" // outlasts the test
)

// migration is a deployment that moves from nsqlookupds to a cluster, following docs/migrating.md.
type migration struct {
	old     []*harness.Lookupd // nsqlookupds
	cluster *harness.Cluster
	nsqds   []*harness.Nsqd

	// workers collects the messages that the flow's consumers received, whichever lookupds they
	// used.
	workers  *harness.Inbox
	archives []string
	stopRead func() // stops the current readers
	stages   int
}

// TestMigration migrates a deployment while messages are flowing. No message may be lost, and
// consumers must be able to discover every topic after every step. Each step except the last is
// also rolled back.
func TestMigration(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	m := startOldWorld(t)
	m.stopRead = m.startReaders(t, harness.HTTPAddresses(m.old))
	flow := m.startFlow(t)
	m.checkDiscovery(t, harness.HTTPAddresses(m.old))

	m.cluster = harness.NewCluster(t, 3, "-tombstone-lifetime", longTombstone)
	m.importNames(t)
	m.registerWithBoth(t)
	m.importTombstones(t)
	m.checkDiscovery(t, harness.HTTPAddresses(m.old))
	m.waitInSync(t)

	m.moveReaders(t)
	m.testNsqadmin(t)
	// Consumers that have not moved yet, or have moved back, must still work.
	m.checkDiscovery(t, harness.HTTPAddresses(m.old))
	m.waitInSync(t)

	m.dropOldLookupds(t)
	m.registerWithBoth(t) // rolls the previous step back
	m.checkDiscovery(t, harness.HTTPAddresses(m.old))
	m.dropOldLookupds(t)
	for _, l := range m.old {
		if code := l.Stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of nsqlookupd %d", code)
		}
	}
	m.checkDiscovery(t, m.addresses())
	m.testAhead(t)

	sent := flow()
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return errors.Join(m.workers.Has(sent), harness.ReadLines(m.archives...).Has(sent))
	})
	m.stopRead()
	m.cluster.WaitConverged(t)
	t.Logf("%d messages", len(sent))
}

// startOldWorld starts the nsqlookupds and nsqds, including a topic and channels that no nsqd has.
func startOldWorld(t *testing.T) *migration {
	t.Helper()
	m := &migration{workers: &harness.Inbox{}}
	for range 2 {
		m.old = append(m.old, harness.StartNsqlookupd(t, "-tombstone-lifetime", longTombstone))
	}
	var producers []string
	for range 2 {
		n := harness.StartNsqdFor(t, m.old[0].TCP, m.old[1].TCP)
		m.nsqds = append(m.nsqds, n)
		producers = append(producers, n.TCP)
		if err := errors.Join(n.Post("/topic/create?topic="+flowTopic, ""),
			n.Post("/topic/create?topic=retired", "")); err != nil {
			t.Fatal(err)
		}
	}
	for _, l := range m.old {
		harness.Eventually(t, harness.Timeout, func() error {
			return errors.Join(l.HasProducers(flowTopic, producers...), l.HasProducers("retired", producers...))
		})
		if err := l.Post("/topic/tombstone?topic=retired&node=" + m.nsqds[0].NodeName()); err != nil {
			t.Fatal(err)
		}
	}
	err := errors.Join(m.old[0].Post("/channel/create?topic="+flowTopic+"&channel=spare"),
		m.old[1].Post("/topic/create?topic=ahead"), m.old[1].Post("/channel/create?topic=ahead&channel=later"))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *migration) addresses() []string {
	var all []*harness.Lookupd
	for _, r := range m.cluster.Replicas {
		all = append(all, r.Lookupd)
	}
	return harness.HTTPAddresses(all)
}

// checkDiscovery publishes to a new topic on one nsqd, and checks that a consumer polling addresses
// receives the message.
func (m *migration) checkDiscovery(t *testing.T, addresses []string) {
	t.Helper()
	m.stages++
	topic, in := fmt.Sprintf("stage-%d", m.stages), &harness.Inbox{}
	stop := harness.ConsumeInto(t, topic, "workers", addresses, in)
	defer stop()
	if err := m.nsqds[m.stages%len(m.nsqds)].Publish(topic, "first"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return in.Has([]string{"first"}) })
}

// runImport runs `lookupctl import` and returns the counts (FOUND, CREATED and so on) from its rows
// for topics, channels and tombstones.
func (m *migration) runImport(t *testing.T, more ...string) map[string]string {
	t.Helper()
	args := append([]string{"import", "--from", strings.Join(harness.HTTPAddresses(m.old), ",")}, more...)
	rows := map[string]string{}
	for line := range strings.Lines(m.cluster.Replicas[0].Lookupctl(t, args...)) {
		if name, counts, found := strings.Cut(line, " "); found {
			rows[name] = strings.Join(strings.Fields(counts), " ")
		}
	}
	return rows
}

// importNames is step 2. It imports topics and channels, but no tombstones, because the nsqds are
// not registered with the cluster yet.
func (m *migration) importNames(t *testing.T) {
	t.Helper()
	// The topics are events, retired, ahead and stage-1. The channels are archive, workers and
	// spare in events, later in ahead, and workers in stage-1.
	want := map[string]string{"topics": "4 4 0 0", "channels": "5 5 0 0",
		"tombstones": "1 0 0 1 for nsqds not registered in this cluster"}
	for _, args := range [][]string{{"--dry-run"}, nil} {
		if topics, err := m.cluster.Replicas[1].Topics(); err != nil || len(topics) != 0 {
			t.Fatalf("topics %v before the import, %v", topics, err)
		}
		got := m.runImport(t, args...)
		delete(got, "")
		if !maps.Equal(got, want) {
			t.Errorf("import %v: %v, want %v", args, got, want)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return m.cluster.CheckAll(func(l *harness.Lookupd) error { return sameNames(m.old, l) })
	})
}

// importTombstones is step 4.
func (m *migration) importTombstones(t *testing.T) {
	t.Helper()
	if got := m.runImport(t)["tombstones"]; got != "1 1 0 0" {
		t.Errorf("tombstones imported: %q", got)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return m.cluster.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("retired", m.nsqds[1].TCP) })
	})
	for name, counts := range m.runImport(t, "--dry-run") {
		if fields := strings.Fields(counts); name != "" && fields[1] != "0" {
			t.Errorf("%s: %s, but all is imported", name, counts)
		}
	}
}

// setLookupds changes the lookupd addresses of the running nsqds.
func (m *migration) setLookupds(t *testing.T, addresses []string) {
	t.Helper()
	body, err := json.Marshal(addresses)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range m.nsqds {
		var got []string
		err := harness.Call(n.Client, http.MethodPut, "http://"+n.HTTP+"/config/nsqlookupd_tcp_addresses",
			string(body), &got)
		if err != nil || !slices.Equal(got, addresses) {
			t.Fatalf("nsqd lists %v, want %v; %v", got, addresses, err)
		}
	}
}

// registerWithBoth is step 3. It is also the rollback of step 6.
func (m *migration) registerWithBoth(t *testing.T) {
	t.Helper()
	m.setLookupds(t, append([]string{m.old[0].TCP, m.old[1].TCP}, m.cluster.TCPAddresses()...))
	all := func(l *harness.Lookupd) error { return l.HasNodes(m.nsqds[0].TCP, m.nsqds[1].TCP) }
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(all(m.old[0]), all(m.old[1]), m.cluster.CheckAll(all))
	})
}

// dropOldLookupds is step 6.
func (m *migration) dropOldLookupds(t *testing.T) {
	t.Helper()
	m.setLookupds(t, m.cluster.TCPAddresses())
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(m.old[0].HasNodes(), m.old[1].HasNodes())
	})
	m.checkDiscovery(t, m.addresses())
}

// moveReaders is step 5. The new readers start before the old ones stop.
func (m *migration) moveReaders(t *testing.T) {
	t.Helper()
	stopOld := m.stopRead
	m.stopRead = m.startReaders(t, m.addresses())
	stopOld()
	m.checkDiscovery(t, m.addresses())
}

// testNsqadmin creates and deletes a topic through an nsqadmin that lists both the old lookupds and
// the cluster.
func (m *migration) testNsqadmin(t *testing.T) {
	t.Helper()
	a := &harness.Nsqadmin{HTTP: harness.FreeAddress(t), Client: harness.NewHTTPClient()}
	t.Cleanup(a.Client.CloseIdleConnections)
	args := []string{"-http-address", a.HTTP}
	for _, address := range slices.Concat(harness.HTTPAddresses(m.old), m.addresses()) {
		args = append(args, "-lookupd-http-address", address)
	}
	a.Process = harness.StartProcess(t, "nsqadmin", harness.Program("nsqadmin"), args...)
	harness.Eventually(t, harness.Timeout, func() error {
		return harness.Call(a.Client, http.MethodGet, "http://"+a.HTTP+"/ping", "", nil)
	})
	var nodes harness.AdminResponse
	if err := a.Do(http.MethodGet, "/api/nodes", "", &nodes); err != nil || len(nodes.Nodes) != len(m.nsqds) {
		t.Errorf("nsqadmin lists %+v, %v", nodes.Nodes, err)
	}
	if err := a.Do(http.MethodPost, "/api/topics", `{"topic":"made","channel":"ready"}`, nil); err != nil {
		t.Fatal(err)
	}
	everywhere := func(check func(*harness.Lookupd) error) func() error {
		return func() error { return errors.Join(check(m.old[0]), check(m.old[1]), m.cluster.CheckAll(check)) }
	}
	harness.Eventually(t, harness.Timeout, everywhere(func(l *harness.Lookupd) error { return l.HasTopic("made") }))
	if err := a.Do(http.MethodDelete, "/api/topics/made", "", nil); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, everywhere(func(l *harness.Lookupd) error {
		if l.HasTopic("made") == nil {
			return fmt.Errorf("%s still has it", l.Name)
		}
		return nil
	}))
}

// waitInSync waits until every replica has the same topics, channels and producers as the
// nsqlookupds.
func (m *migration) waitInSync(t *testing.T) {
	t.Helper()
	harness.Eventually(t, harness.Timeout, func() error {
		return m.cluster.CheckAll(func(l *harness.Lookupd) error {
			return errors.Join(sameNames(m.old, l), sameProducers(m.old[0], l), sameProducers(m.old[1], l))
		})
	})
}

// testAhead publishes to a topic that was created in advance on one nsqlookupd, with a channel but
// no consumer. Each nsqd must learn the channel from the cluster and keep the message for a later
// consumer.
func (m *migration) testAhead(t *testing.T) {
	t.Helper()
	for _, n := range m.nsqds {
		if err := errors.Join(n.Publish("ahead", "to "+n.TCP), n.HasChannels("ahead", "later")); err != nil {
			t.Fatal(err)
		}
	}
	in := &harness.Inbox{}
	harness.ConsumeInto(t, "ahead", "later", m.addresses(), in)
	harness.Eventually(t, harness.Timeout, func() error {
		return in.Has([]string{"to " + m.nsqds[0].TCP, "to " + m.nsqds[1].TCP})
	})
}
