package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nsqio/go-nsq"
	"github.com/raftlookupd/raftlookupd/discovery"
)

// arrivals is a consumer's handler that records when each message came.
type arrivals struct {
	mu   sync.Mutex
	came map[string]time.Time
}

func (a *arrivals) HandleMessage(m *nsq.Message) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.came[string(m.Body)]; !ok {
		a.came[string(m.Body)] = time.Now()
	}
	return nil
}

func (a *arrivals) of(message string) (time.Time, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	at, ok := a.came[message]
	if !ok {
		return at, fmt.Errorf("message %q has not come", message)
	}
	return at, nil
}

// newConsumer makes a consumer with go-nsq's default intervals. It is stopped with the test.
func newConsumer(t *testing.T, topic, channel string) (*nsq.Consumer, *arrivals) {
	t.Helper()
	config := nsq.NewConfig()
	// With less than 2,500 messages in flight for each nsqd, go-nsq sometimes gives a further nsqd its share only after
	// 5 s (consumer.go, updateRDY).
	config.MaxInFlight = 10_000
	// the minimum; an nsqd waits that long for more messages, by default 250 ms
	config.OutputBufferTimeout = 25 * time.Millisecond
	c, err := nsq.NewConsumer(topic, channel, config)
	if err != nil {
		t.Fatal(err)
	}
	c.SetLogger(log.New(io.Discard, "", 0), nsq.LogLevelError)
	in := &arrivals{came: map[string]time.Time{}}
	c.AddHandler(in)
	t.Cleanup(func() {
		c.Stop()
		<-c.StopChan
	})
	return c, in
}

// discover runs a discovery for a new consumer until the test ends, and returns its log too.
func discover(t *testing.T, topic, channel string, lookupds ...*lookupd) (*arrivals, *output) {
	t.Helper()
	c, in := newConsumer(t, topic, channel)
	said := &output{}
	cfg := discovery.Config{
		Topic:            topic,
		AlreadyConnected: nsq.ErrAlreadyConnected,
		PollInterval:     time.Second,
		Logger:           slog.New(slog.NewTextHandler(said, nil)),
	}
	for _, l := range lookupds {
		cfg.Addresses = append(cfg.Addresses, "http://"+l.http)
	}
	d, err := discovery.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx, c) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("Run: %v", err)
		}
		if t.Failed() {
			t.Logf("discovery\n%s", said)
		}
	})
	return in, said
}

// followed returns the address of the replica that the discovery follows.
func followed(said *output) (string, error) {
	_, last, ok := strings.Cut(said.String()[max(0, strings.LastIndex(said.String(), "following a replica")):],
		"replica=http://")
	if !ok {
		return "", errors.New("it follows nobody")
	}
	return strings.Fields(last)[0], nil
}

// TestDiscovery expects the messages of a new nsqd at a consumer within milliseconds after the nsqd has registered. The
// same holds when the replica that the consumer follows was just killed. A consumer that polls needs up to a minute.
func TestDiscovery(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	r := c.replicas
	in, said := discover(t, "news", "followed", r[0].lookupd, r[1].lookupd, r[2].lookupd)
	polling, polled := newConsumer(t, "news", "polled")
	if err := polling.ConnectToNSQLookupds([]string{r[0].http, r[1].http, r[2].http}); err != nil {
		t.Fatal(err)
	}
	var address string
	eventually(t, patience, func() (err error) {
		address, err = followed(said)
		return err
	})
	first := newcomer(t, c, "news")
	arrive(t, first, in, "one")

	for _, replica := range r {
		if replica.http == address {
			replica.Kill()
		}
	}
	if err := first.publish("news", "two"); err != nil { // the consumer's connection does not depend on replicas
		t.Fatal(err)
	}
	eventually(t, patience, func() error { _, err := in.of("two"); return err })
	c.settle(t)
	eventually(t, patience, func() error {
		now, err := followed(said)
		if err == nil && now == address {
			err = fmt.Errorf("it follows %s, which was killed", now)
		}
		return err
	})
	second := newcomer(t, c, "news")
	arrive(t, second, in, "three")
	if at, err := polled.of("one"); err == nil {
		t.Errorf("the consumer that polls every minute had a message at %v", at)
	}
}

// newcomer starts an nsqd, and returns when all running replicas know it. So the test measures only from the
// registration of the topic.
func newcomer(t *testing.T, c *cluster, topic string) *nsqd {
	t.Helper()
	var tcp []string
	for _, r := range c.up() {
		tcp = append(tcp, r.lookupd.tcp)
	}
	n := startNsqdFor(t, tcp...)
	eventually(t, patience, func() error {
		return c.everywhere(func(l *lookupd) error {
			nodes, err := l.nodes()
			if err != nil {
				return err
			}
			for _, p := range nodes {
				if p.key() == n.tcp {
					return nil
				}
			}
			return fmt.Errorf("%s is not known", n.tcp)
		})
	})
	return n
}

// arrive publishes the first message of a topic at an nsqd, which then registers the topic. It prints the time until
// the consumer had it.
func arrive(t *testing.T, n *nsqd, in *arrivals, message string) {
	t.Helper()
	begin := time.Now()
	if err := n.publish("news", message); err != nil {
		t.Fatal(err)
	}
	published := time.Now()
	var at time.Time
	const most = 5 * time.Second // far from the minute of a poll; usually some milliseconds
	eventually(t, most, func() (err error) {
		at, err = in.of(message)
		return err
	})
	t.Logf("message %q at a new nsqd: published after %v, with the consumer after %v",
		message, published.Sub(begin), at.Sub(begin))
}

// TestExamples sends lines with examples/producer to two nsqds, one of which dies. All lines reach examples/consumer.
func TestExamples(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := goBuild("../examples", dir, "./..."); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 3)
	var replicas []string
	for _, r := range c.replicas {
		replicas = append(replicas, "http://"+r.http)
	}
	about := " -topic news -replicas " + strings.Join(replicas, ",")
	dies, stays := newcomer(t, c, "news"), newcomer(t, c, "news")
	for _, n := range []*nsqd{dies, stays} {
		if err := n.publish("news", "first"); err != nil {
			t.Fatal(err)
		}
	}
	consumer := startProcess(t, "consumer", filepath.Join(dir, "consumer"), strings.Fields(about)...)
	has := func(lines ...string) {
		t.Helper()
		eventually(t, patience, func() error {
			got := strings.Fields(consumer.stdout.String())
			for _, line := range lines {
				if !slices.Contains(got, line) {
					return fmt.Errorf("it has printed %q, and not %s", got, line)
				}
			}
			return nil
		})
	}
	killed := filepath.Join(dir, "killed")
	input := "(echo 1; until test -e " + killed + "; do sleep 0.1; done; seq 2 9)"
	producer := startProcess(t, "producer", "/bin/sh", "-c", input+" | "+filepath.Join(dir, "producer")+about)
	has("first", "1")
	dies.Kill()
	if err := os.WriteFile(killed, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	has("2", "3", "4", "5", "6", "7", "8", "9")
	if code := producer.exitCode(t); code != 0 {
		t.Errorf("producer: exit code %d", code)
	}
	if code := consumer.stop(t, os.Interrupt); code != 0 {
		t.Errorf("consumer: exit code %d", code)
	}
}

// TestDiscoveryOfStockLookupds holds that a discovery polls nsqlookupds, which have no /watch.
func TestDiscoveryOfStockLookupds(t *testing.T) {
	t.Parallel()
	one, two := startNsqlookupd(t), startNsqlookupd(t)
	in, _ := discover(t, "news", "c", one, two)
	for i, l := range []*lookupd{one, two} {
		n := startNsqd(t, l)
		message := fmt.Sprint("message ", i)
		if err := n.publish("news", message); err != nil {
			t.Fatal(err)
		}
		eventually(t, patience, func() error { _, err := in.of(message); return err })
	}
}
