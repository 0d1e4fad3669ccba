package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nsqio/go-nsq"

	"github.com/raftlookupd/raftlookupd/discovery"
)

// Arrivals is a consumer's handler that records when each message came.
type Arrivals struct {
	mu    sync.Mutex
	times map[string]time.Time
}

func (a *Arrivals) HandleMessage(m *nsq.Message) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.times[string(m.Body)]; !ok {
		a.times[string(m.Body)] = time.Now()
	}
	return nil
}

func (a *Arrivals) TimeOf(message string) (time.Time, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	at, ok := a.times[message]
	if !ok {
		return at, fmt.Errorf("message %q has not come", message)
	}
	return at, nil
}

// NewConsumer makes a consumer with go-nsq's default intervals. It is stopped with the test.
func NewConsumer(t *testing.T, topic, channel string) (*nsq.Consumer, *Arrivals) {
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
	in := &Arrivals{times: map[string]time.Time{}}
	c.AddHandler(in)
	t.Cleanup(func() {
		c.Stop()
		<-c.StopChan
	})
	return c, in
}

// Discover runs a discovery for a new consumer until the test ends, and returns its log too.
func Discover(t *testing.T, topic, channel string, lookupds ...*Lookupd) (*Arrivals, *Output) {
	t.Helper()
	c, in := NewConsumer(t, topic, channel)
	said := &Output{}
	cfg := discovery.Config{
		Topic:            topic,
		AlreadyConnected: nsq.ErrAlreadyConnected,
		PollInterval:     time.Second,
		Logger:           slog.New(slog.NewTextHandler(said, nil)),
	}
	for _, l := range lookupds {
		cfg.Addresses = append(cfg.Addresses, "http://"+l.HTTP)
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

// ConsumeInto starts a consumer that polls these addresses, and returns a function that stops it.
func ConsumeInto(t *testing.T, topic, channel string, addresses []string, in *Inbox) (stop func()) {
	t.Helper()
	config := nsq.NewConfig()
	config.LookupdPollInterval = 100 * time.Millisecond
	config.MaxInFlight = 10
	c, err := nsq.NewConsumer(topic, channel, config)
	if err != nil {
		t.Fatal(err)
	}
	c.SetLogger(log.New(io.Discard, "", 0), nsq.LogLevelError)
	c.AddHandler(in)
	if err := c.ConnectToNSQLookupds(addresses); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { c.Stop(); <-c.StopChan })
	t.Cleanup(stop)
	return stop
}

// Inbox collects the messages of a consumer.
type Inbox struct {
	Mu   sync.Mutex
	Seen map[string]bool
}

func (i *Inbox) HandleMessage(m *nsq.Message) error {
	i.Mu.Lock()
	defer i.Mu.Unlock()
	i.Seen[string(m.Body)] = true
	return nil
}

// Has returns nil when exactly these messages have come.
func (i *Inbox) Has(want []string) error {
	i.Mu.Lock()
	defer i.Mu.Unlock()
	if len(i.Seen) != len(want) {
		return fmt.Errorf("%d messages, want %d", len(i.Seen), len(want))
	}
	for _, m := range want {
		if !i.Seen[m] {
			return fmt.Errorf("message %q is missing", m)
		}
	}
	return nil
}

// StartConsumer consumes a topic, which need not exist yet, from the nsqds that the lookupd lists.
func StartConsumer(t *testing.T, l *Lookupd, topic, channel string) *Inbox {
	t.Helper()
	config := nsq.NewConfig()
	config.LookupdPollInterval = 100 * time.Millisecond
	config.MaxInFlight = 10 // with fewer than the number of nsqds, go-nsq would serve each in turn for 5 s
	c, err := nsq.NewConsumer(topic, channel, config)
	if err != nil {
		t.Fatal(err)
	}
	c.SetLogger(log.New(io.Discard, "", 0), nsq.LogLevelError)
	in := &Inbox{Seen: map[string]bool{}}
	c.AddHandler(in)
	if err := c.ConnectToNSQLookupd(l.HTTP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Stop()
		<-c.StopChan
	})
	return in
}

// ReadLines returns the lines of all files in dir.
func ReadLines(dir string) *Inbox {
	in := &Inbox{Seen: map[string]bool{}}
	files, _ := filepath.Glob(filepath.Join(dir, "*")) // the pattern is good
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // nsq_to_file renames its files
		}
		for line := range strings.Lines(string(text)) {
			in.Seen[strings.TrimSuffix(line, "\n")] = true
		}
	}
	return in
}
