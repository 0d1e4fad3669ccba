package partitions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const (
	partitions = 6
	settling   = 500 * time.Millisecond // longest pause between two partitions
)

// TestRandomHistoryUnderPartitions partitions three replicas at random, in one or both directions,
// while nsqds and HTTP clients make changes. In the end every replica must list exactly what the
// nsqds have. E2E_SEED selects another history, but does not fix its timing.
//
// It does not run in parallel, because its Raft traffic passes through proxies in this process. Beside the suite's
// other clusters, a slow machine delays the heartbeats so much that the healed cluster cannot keep a leader.
func TestRandomHistoryUnderPartitions(t *testing.T) {
	seed, ok := harness.EnvNumber(t, "E2E_SEED")
	if !ok {
		seed = 1
	}
	t.Logf("seed %d", seed)
	h := &partitionRun{ProxiedCluster: harness.NewProxiedCluster(t), known: harness.NewLedger()}
	busy, calm := context.WithCancel(t.Context())
	defer calm()
	h.startNsqds(t, busy, seed)
	var wg sync.WaitGroup
	// With two clients, one makes progress while the other waits for an isolated replica.
	for i := range uint64(2) {
		wg.Go(func() { h.change(busy, fmt.Sprintf("made-%d", i), rand.New(rand.NewPCG(seed, 100+i))) })
	}
	chance := rand.New(rand.NewPCG(seed, 0))
	for range partitions {
		harness.Sleep(t.Context(), time.Duration(chance.Int64N(int64(settling))))
		h.partition(t, chance)
	}
	calm()
	wg.Wait()
	h.verify(t)
}

// chooseLinks picks links of r to cut, and describes them: all inbound links, all outbound links,
// both, or a single outbound link.
func chooseLinks(w *harness.ProxiedCluster, r *harness.Replica, chance *rand.Rand) (what string, cut []*harness.Link) {
	others := slices.DeleteFunc(slices.Clone(w.Replicas), func(other *harness.Replica) bool { return other == r })
	kind := chance.IntN(4)
	if kind == 3 {
		others = others[chance.IntN(len(others)):][:1]
	}
	for _, other := range others {
		if kind != 1 && kind != 3 {
			cut = append(cut, w.Link(other, r))
		}
		if kind != 0 {
			cut = append(cut, w.Link(r, other))
		}
	}
	return [...]string{"to " + r.Name, "from " + r.Name, "to and from " + r.Name,
		"from " + r.Name + " to " + others[0].Name}[kind], cut
}

// partitionRun holds the state of TestRandomHistoryUnderPartitions.
type partitionRun struct {
	*harness.ProxiedCluster
	known *harness.Ledger
	nsqds []*randomNsqd
}

// startNsqds starts nsqds, half of them connected to all replicas and half behind a simulated load
// balancer.
func (h *partitionRun) startNsqds(t *testing.T, busy context.Context, seed uint64) {
	t.Helper()
	for i := range 8 {
		var peers []*peer
		name := fmt.Sprintf("nsqd-%d", i)
		first := i % len(h.Replicas)
		if i%2 == 0 {
			for _, address := range h.TCPAddresses() {
				peers = append(peers, &peer{addresses: []string{address}})
			}
		} else {
			peers = append(peers, &peer{addresses: slices.Concat(h.TCPAddresses()[first:], h.TCPAddresses()[:first])})
		}
		n := newRandomNsqd(name, seed, uint64(i+1), h.known, peers...)
		h.nsqds = append(h.nsqds, n)
		n.start(t, busy)
	}
}

// partition cuts or silences some links for one to three seconds, and then heals them.
func (h *partitionRun) partition(t *testing.T, chance *rand.Rand) {
	t.Helper()
	victim, leads := h.Replicas[chance.IntN(len(h.Replicas))], ""
	if leader, err := h.Leader(); err == nil {
		leads = "; " + leader.Name + " leads"
		if chance.IntN(2) == 0 {
			victim = leader
		}
	}
	what, wires := chooseLinks(h.ProxiedCluster, victim, chance)
	how, cut := "silent", (*harness.Link).Silence
	if chance.IntN(2) == 0 {
		how, cut = "cut", (*harness.Link).Cut
	}
	long := time.Second + time.Duration(chance.Int64N(int64(2*time.Second)))
	t.Logf("%s is %s for %v%s", what, how, long.Round(time.Millisecond), leads)
	for _, w := range wires {
		cut(w)
	}
	harness.Sleep(t.Context(), long)
	for _, w := range wires {
		h.Heal(w)
	}
}

// change makes HTTP changes at random replicas. It creates and deletes topics that no nsqd has, and
// channels of topics that nsqds do have. Its tombstones expire before the final comparison.
func (h *partitionRun) change(busy context.Context, name string, chance *rand.Rand) {
	client := harness.NewHTTPClient()
	defer client.CloseIdleConnections()
	for busy.Err() == nil {
		r := h.Replicas[chance.IntN(len(h.Replicas))]
		post := func(target string) error {
			return harness.Call(client, http.MethodPost, "http://"+r.HTTP+target, "", nil)
		}
		topic := fmt.Sprintf("t%d", chance.IntN(5))
		subject := fmt.Sprintf("%s-%d", name, chance.IntN(30))
		if chance.IntN(2) == 0 {
			subject = topic + " " + subject
		}
		switch kind := chance.IntN(8); kind {
		case 0:
			_ = post(fmt.Sprintf("/topic/tombstone?topic=%s&node=nsqd-%d:4151", topic, chance.IntN(len(h.nsqds))))
		case 1, 2, 3:
			h.known.Delete(subject, func() error { return post(target("delete", subject)) })
		default:
			h.known.Create(subject, func() error { return post(target("create", subject)) })
		}
		harness.Sleep(busy, time.Duration(chance.IntN(40))*time.Millisecond)
	}
}

func target(verb, subject string) string {
	topic, channel, isChannel := strings.Cut(subject, " ")
	if isChannel {
		return fmt.Sprintf("/channel/%s?topic=%s&channel=%s", verb, topic, channel)
	}
	return fmt.Sprintf("/topic/%s?topic=%s", verb, topic)
}

// verify waits until all replicas have converged on the expected registry.
func (h *partitionRun) verify(t *testing.T) {
	t.Helper()
	for _, n := range h.nsqds {
		<-n.calm
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return h.CheckAll(h.compare) })
	h.WaitConverged(t)
	if err := h.CheckAll(h.compare); err != nil {
		t.Error(err)
	}
}

// compare checks that l lists exactly the ledger's names and exactly the nsqds' sessions.
func (h *partitionRun) compare(l *harness.Lookupd) error {
	var live []*harness.FakeNsqd
	sessions := map[string][]string{} // producer keys by row of /debug
	for _, n := range h.nsqds {
		if n.plugged() == 0 {
			continue
		}
		c := &harness.FakeNsqd{Name: n.name, Registrations: n.registrations()}
		live = append(live, c)
		for _, row := range n.rows() {
			sessions[row] = append(sessions[row], slices.Repeat([]string{c.Key()}, n.plugged())...)
		}
	}
	rows, err := l.DebugRows()
	if err != nil {
		return err
	}
	for row := range sessions {
		if rows[row] == nil {
			return fmt.Errorf("%s: /debug has no row %s", l.Name, row)
		}
	}
	for row, producers := range rows {
		if got := harness.Keys(producers); !harness.SameSet(got, sessions[row]) {
			return fmt.Errorf("%s: /debug has sessions of %v under %s, want %v", l.Name, got, row, sessions[row])
		}
	}
	return errors.Join(harness.ListsExactly(l, live), h.compareNames(l, sessions))
}

// compareNames compares topics and channels, and looks for unexpected producers.
func (h *partitionRun) compareNames(l *harness.Lookupd, sessions map[string][]string) error {
	topics, err := l.Topics()
	if err != nil {
		return err
	}
	if err := h.known.Compare("", topics); err != nil {
		return fmt.Errorf("%s: %w", l.Name, err)
	}
	for _, topic := range topics {
		found, err := l.Lookup(topic)
		if err != nil {
			return err
		}
		if sessions["topic:"+topic+":"] == nil && len(found.Producers) > 0 {
			return fmt.Errorf("%s: /lookup has %v for %s, which nobody has",
				l.Name, harness.Keys(found.Producers), topic)
		}
		if err := h.known.Compare(topic, found.Channels); err != nil {
			return fmt.Errorf("%s: %w", l.Name, err)
		}
	}
	return nil
}
