package harness

import (
	"context"
	"errors"
	"fmt"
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

// Arrivals is a go-nsq handler that records when each message first arrived.
type Arrivals struct {
	mu    sync.Mutex
	times map[string]time.Time
}

// HandleMessage implements nsq.Handler.
func (a *Arrivals) HandleMessage(m *nsq.Message) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.times[string(m.Body)]; !ok {
		a.times[string(m.Body)] = time.Now()
	}
	return nil
}

// TimeOf returns when the given message arrived, or an error if it has not arrived.
func (a *Arrivals) TimeOf(message string) (time.Time, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	at, ok := a.times[message]
	if !ok {
		return at, fmt.Errorf("message %q has not arrived", message)
	}
	return at, nil
}

// NewConsumer returns an unconnected consumer with go-nsq's default polling intervals. The consumer
// is stopped when the test ends.
func NewConsumer(t *testing.T, topic, channel string) (*nsq.Consumer, *Arrivals) {
	t.Helper()
	config := QuietConfig()
	// If the other nsqds have used up MaxInFlight, go-nsq takes 5 s to start reading from a new one
	// (consumer.go, updateRDY).
	config.MaxInFlight = 10_000
	// Use the shortest buffer timeout that nsqd allows. By default, nsqd buffers messages for 250
	// ms.
	config.OutputBufferTimeout = 25 * time.Millisecond
	c, err := nsq.NewConsumer(topic, channel, config)
	if err != nil {
		t.Fatal(err)
	}
	in := &Arrivals{times: map[string]time.Time{}}
	c.AddHandler(in)
	t.Cleanup(func() {
		c.Stop()
		<-c.StopChan
	})
	return c, in
}

// Discover starts a consumer that finds its nsqds through the discovery package and runs until the
// test ends. Discover returns the consumer's messages and the Discovery's log.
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

// RedeliveryDelay is the message timeout of consumers that stop while messages flow. nsqd may send one
// more message to a consumer that is closing, and by default delivers it again only after a minute.
const RedeliveryDelay = 5 * time.Second

// ConsumeInto starts a consumer that polls the lookupds at the given addresses and delivers its
// messages to the Inbox. The consumer runs until the returned function is called or the test ends.
func ConsumeInto(t *testing.T, topic, channel string, addresses []string, in *Inbox) (stop func()) {
	t.Helper()
	config := QuietConfig()
	config.LookupdPollInterval = 100 * time.Millisecond
	config.MaxInFlight = 10
	config.MsgTimeout = RedeliveryDelay
	c, err := nsq.NewConsumer(topic, channel, config)
	if err != nil {
		t.Fatal(err)
	}
	c.AddHandler(in)
	if err := c.ConnectToNSQLookupds(addresses); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { c.Stop(); <-c.StopChan })
	t.Cleanup(stop)
	return stop
}

// Inbox is a go-nsq handler that collects message bodies. The zero value is empty, and its methods
// are safe for concurrent use.
type Inbox struct {
	mu   sync.Mutex
	seen map[string]bool
}

// HandleMessage implements nsq.Handler.
func (i *Inbox) HandleMessage(m *nsq.Message) error {
	i.add(string(m.Body))
	return nil
}

func (i *Inbox) add(message string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.seen == nil {
		i.seen = make(map[string]bool)
	}
	i.seen[message] = true
}

// Has checks that exactly the wanted messages have arrived.
func (i *Inbox) Has(want []string) error {
	i.mu.Lock()
	n := len(i.seen)
	i.mu.Unlock()
	if n != len(want) {
		return fmt.Errorf("%d messages, want %d", n, len(want))
	}
	return i.Includes(want...)
}

// Includes checks that the wanted messages have arrived, possibly among others.
func (i *Inbox) Includes(want ...string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, m := range want {
		if !i.seen[m] {
			return fmt.Errorf("message %q is missing", m)
		}
	}
	return nil
}

// StartConsumer starts a consumer that polls l for topic, which need not exist yet.
func StartConsumer(t *testing.T, l *Lookupd, topic, channel string) *Inbox {
	t.Helper()
	config := QuietConfig()
	config.LookupdPollInterval = 100 * time.Millisecond
	// If MaxInFlight were less than the number of nsqds, go-nsq would read from each nsqd in turn
	// for 5 s.
	config.MaxInFlight = 10
	c, err := nsq.NewConsumer(topic, channel, config)
	if err != nil {
		t.Fatal(err)
	}
	in := &Inbox{}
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

// ReadLines returns the lines of all files in dirs, such as nsq_to_file's output, as messages.
func ReadLines(dirs ...string) *Inbox {
	in := &Inbox{}
	for _, dir := range dirs {
		// Glob cannot fail, because the pattern is valid.
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				// nsq_to_file may have renamed the file.
				continue
			}
			for line := range strings.Lines(string(text)) {
				in.add(strings.TrimSuffix(line, "\n"))
			}
		}
	}
	return in
}

// QuietConfig returns go-nsq's default settings, without its log.
func QuietConfig() *nsq.Config {
	config := nsq.NewConfig()
	config.Logger = slog.New(slog.DiscardHandler)
	return config
}
