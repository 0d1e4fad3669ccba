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

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

const (
	flowTopic     = "events"
	longTombstone = "5m" // no test needs its end
)

// migration is a fleet that moves from nsqlookupds to a cluster, by the steps of docs/migrating.md.
type migration struct {
	old     []*harness.Lookupd // nsqlookupds
	cluster *harness.Cluster
	nsqds   []*harness.Nsqd

	workers  *harness.Inbox // messages that consumers of the flow got, from any address
	archives []string
	stopRead func() // stops the current readers
	stages   int
}

// TestMigration moves a fleet while messages flow. No message may be lost, and no step may leave a topic that only one
// side knows when consumers need it. Each step but the last is also undone.
func TestMigration(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	m := startOldWorld(t)
	m.stopRead = m.read(t, harness.HTTPAddresses(m.old))
	flow := m.startFlow(t)
	m.discovers(t, harness.HTTPAddresses(m.old))

	m.cluster = harness.NewCluster(t, 3, "-tombstone-lifetime", longTombstone)
	m.importsNames(t)
	m.listBoth(t)
	m.importsTombstones(t)
	m.discovers(t, harness.HTTPAddresses(m.old))
	m.alike(t)

	m.movesReaders(t)
	m.testNsqadmin(t)
	m.discovers(t, harness.HTTPAddresses(m.old)) // for consumers that have not moved, or have moved back
	m.alike(t)

	m.leavesOld(t)
	m.listBoth(t) // undoes the step
	m.discovers(t, harness.HTTPAddresses(m.old))
	m.leavesOld(t)
	for _, l := range m.old {
		if code := l.Stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of nsqlookupd %d", code)
		}
	}
	m.discovers(t, m.addresses())
	m.testAhead(t)

	sent := flow()
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return errors.Join(m.workers.Has(sent), linesInAll(m.archives).Has(sent))
	})
	m.stopRead()
	m.cluster.WaitConverged(t)
	t.Logf("%d messages", len(sent))
}

// startOldWorld starts nsqlookupds and nsqds, with a topic and channels that no nsqd has.
func startOldWorld(t *testing.T) *migration {
	t.Helper()
	m := &migration{workers: &harness.Inbox{Seen: map[string]bool{}}}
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

// discovers publishes to a new topic at one nsqd. A consumer that polls these addresses must get the message.
func (m *migration) discovers(t *testing.T, addresses []string) {
	t.Helper()
	m.stages++
	topic, in := fmt.Sprintf("stage-%d", m.stages), &harness.Inbox{Seen: map[string]bool{}}
	stop := harness.ConsumeInto(t, topic, "workers", addresses, in)
	defer stop()
	if err := m.nsqds[m.stages%len(m.nsqds)].Publish(topic, "first"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return in.Has([]string{"first"}) })
}

// imports runs lookupctl import, and returns the last fields of its lines (FOUND, CREATED and so on) for topics,
// channels and tombstones.
func (m *migration) imports(t *testing.T, more ...string) map[string]string {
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

// importsNames is step 2. It imports topics and channels, but no tombstone, because the nsqds are not registered at the
// cluster yet.
func (m *migration) importsNames(t *testing.T) {
	t.Helper()
	// The topics are events, retired, ahead and stage-1. events has archive, workers and spare, ahead has later,
	// stage-1 has workers.
	want := map[string]string{"topics": "4 4 0 0", "channels": "5 5 0 0",
		"tombstones": "1 0 0 1 for nsqds not registered in this cluster"}
	for _, args := range [][]string{{"--dry-run"}, nil} {
		if topics, err := m.cluster.Replicas[1].Topics(); err != nil || len(topics) != 0 {
			t.Fatalf("topics %v before the import, %v", topics, err)
		}
		got := m.imports(t, args...)
		delete(got, "")
		if !maps.Equal(got, want) {
			t.Errorf("import %v: %v, want %v", args, got, want)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return m.cluster.CheckAll(func(l *harness.Lookupd) error { return sameNames(m.old, l) })
	})
}

// importsTombstones is step 4.
func (m *migration) importsTombstones(t *testing.T) {
	t.Helper()
	if got := m.imports(t)["tombstones"]; got != "1 1 0 0" {
		t.Errorf("tombstones imported: %q", got)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return m.cluster.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("retired", m.nsqds[1].TCP) })
	})
	for name, counts := range m.imports(t, "--dry-run") {
		if fields := strings.Fields(counts); name != "" && fields[1] != "0" {
			t.Errorf("%s: %s, but all is imported", name, counts)
		}
	}
}

// list sets the lookupd addresses of all running nsqds.
func (m *migration) list(t *testing.T, addresses []string) {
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

// listBoth is step 3. It also undoes step 6.
func (m *migration) listBoth(t *testing.T) {
	t.Helper()
	m.list(t, append([]string{m.old[0].TCP, m.old[1].TCP}, m.cluster.TCPAddresses()...))
	all := func(l *harness.Lookupd) error { return l.HasNodes(m.nsqds[0].TCP, m.nsqds[1].TCP) }
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(all(m.old[0]), all(m.old[1]), m.cluster.CheckAll(all))
	})
}

// leavesOld is step 6.
func (m *migration) leavesOld(t *testing.T) {
	t.Helper()
	m.list(t, m.cluster.TCPAddresses())
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(m.old[0].HasNodes(), m.old[1].HasNodes())
	})
	m.discovers(t, m.addresses())
}

// movesReaders is step 5. New readers start before the old ones stop.
func (m *migration) movesReaders(t *testing.T) {
	t.Helper()
	stopOld := m.stopRead
	m.stopRead = m.read(t, m.addresses())
	stopOld()
	m.discovers(t, m.addresses())
}

// testNsqadmin creates and deletes a topic with an nsqadmin that has the addresses of both sides.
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

// alike waits until every replica has all topics and channels of the nsqlookupds, and their nsqds.
func (m *migration) alike(t *testing.T) {
	t.Helper()
	harness.Eventually(t, harness.Timeout, func() error {
		return m.cluster.CheckAll(func(l *harness.Lookupd) error {
			return errors.Join(sameNames(m.old, l), sameProducers(m.old[0], l), sameProducers(m.old[1], l))
		})
	})
}

// testAhead publishes to a topic that only an nsqlookupd had, with a channel but no consumer. Each nsqd must get the
// channel from the cluster, and keep the message there for a later consumer.
func (m *migration) testAhead(t *testing.T) {
	t.Helper()
	for _, n := range m.nsqds {
		if err := errors.Join(n.Publish("ahead", "to "+n.TCP), n.HasChannels("ahead", "later")); err != nil {
			t.Fatal(err)
		}
	}
	in := &harness.Inbox{Seen: map[string]bool{}}
	harness.ConsumeInto(t, "ahead", "later", m.addresses(), in)
	harness.Eventually(t, harness.Timeout, func() error {
		return in.Has([]string{"to " + m.nsqds[0].TCP, "to " + m.nsqds[1].TCP})
	})
}
