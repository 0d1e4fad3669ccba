package harness

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"testing"
)

// Lookupd is an nsqlookupd or a raftlookupd. After a stop it can be started again with the same arguments, and so with
// the same addresses and data.
type Lookupd struct {
	*Process
	Name, Bin string
	Args      []string
	TCP, HTTP string // its addresses, host:port
	Client    *http.Client
	ReadyPath string // answers 200 when it serves
}

func StartNsqlookupd(t *testing.T, args ...string) *Lookupd {
	t.Helper()
	l := NewLookupd(t, "nsqlookupd", Program("nsqlookupd"), args)
	l.Start(t)
	return l
}

// StartRaftlookupd starts a cluster of one, or nsqlookupd in its place.
func StartRaftlookupd(t *testing.T, args ...string) *Lookupd {
	t.Helper()
	l := NewRaftlookupd(t, args...)
	l.Start(t)
	return l
}

// NewRaftlookupd prepares a replica without starting it.
func NewRaftlookupd(t testing.TB, args ...string) *Lookupd {
	t.Helper()
	l := NewLookupd(t, "raftlookupd", Programs.Raftlookupd, args)
	if Programs.isNsqlookupd {
		return l
	}
	l.Args = append(l.Args,
		"-name", "r1",
		"-data-path", filepath.Join(t.TempDir(), "data"),
		"-cluster-address", FreeAddress(t),
		"-gossip-address", FreeAddress(t))
	l.ReadyPath = "/readyz"
	return l
}

func NewLookupd(t testing.TB, name, bin string, args []string) *Lookupd {
	t.Helper()
	l := &Lookupd{
		Name:      name,
		Bin:       bin,
		TCP:       FreeAddress(t),
		HTTP:      FreeAddress(t),
		Client:    NewHTTPClient(),
		ReadyPath: "/ping",
	}
	l.Args = append(slices.Clone(args), "-broadcast-address", "127.0.0.1",
		"-tcp-address", l.TCP, "-http-address", l.HTTP)
	t.Cleanup(l.Client.CloseIdleConnections)
	return l
}

// Start starts the program, and returns when it serves.
func (l *Lookupd) Start(t testing.TB) {
	t.Helper()
	l.Launch(t)
	Eventually(t, Timeout, l.Serving)
}

// Launch starts the program without waiting.
func (l *Lookupd) Launch(t testing.TB) {
	t.Helper()
	l.Client.CloseIdleConnections()
	l.Process = StartProcess(t, l.Name, l.Bin, l.Args...)
}

var errExited = errors.New("the program has exited")

func (l *Lookupd) Serving() error {
	if l.HasExited() {
		return fmt.Errorf("%w: %s", errExited, l.Stderr.Tail())
	}
	if err := l.Get("/ping", nil); err != nil {
		return err
	}
	return l.Get(l.ReadyPath, nil)
}

// Producer is a row of /lookup or /nodes.
type Producer struct {
	RemoteAddress    string   `json:"remote_address"`
	BroadcastAddress string   `json:"broadcast_address"`
	TCPPort          int      `json:"tcp_port"`
	HTTPPort         int      `json:"http_port"`
	Topics           []string `json:"topics"`
	Tombstones       []bool   `json:"tombstones"`
}

// Key returns the address by which raftlookupd and the tests name a producer.
func (p Producer) Key() string { return fmt.Sprintf("%s:%d", p.BroadcastAddress, p.TCPPort) }

func Keys(producers []Producer) []string {
	var out []string
	for _, p := range producers {
		out = append(out, p.Key())
	}
	return out
}

// LookupResponse is the body of /lookup. /nodes has only the producers.
type LookupResponse struct {
	Channels  []string   `json:"channels"`
	Producers []Producer `json:"producers"`
}

func (l *Lookupd) Get(path string, out any) error {
	return Call(l.Client, http.MethodGet, "http://"+l.HTTP+path, "", out)
}

func (l *Lookupd) Post(path string) error {
	return Call(l.Client, http.MethodPost, "http://"+l.HTTP+path, "", nil)
}

func (l *Lookupd) Lookup(topic string) (LookupResponse, error) {
	var a LookupResponse
	err := l.Get("/lookup?topic="+url.QueryEscape(topic), &a)
	return a, err
}

func (l *Lookupd) Nodes() ([]Producer, error) {
	var a LookupResponse
	err := l.Get("/nodes", &a)
	return a.Producers, err
}

func (l *Lookupd) Topics() ([]string, error) {
	var a struct {
		Topics []string `json:"topics"`
	}
	err := l.Get("/topics", &a)
	return a.Topics, err
}

func (l *Lookupd) Channels(topic string) ([]string, error) {
	var a LookupResponse
	err := l.Get("/channels?topic="+url.QueryEscape(topic), &a)
	return a.Channels, err
}

// DebugRows returns /debug: producers by "category:topic:channel".
func (l *Lookupd) DebugRows() (map[string][]Producer, error) {
	var rows map[string][]Producer
	err := l.Get("/debug", &rows)
	return rows, err
}

// HasForgotten returns nil when the lookupd has no connection of the producer.
func (l *Lookupd) HasForgotten(key string) error {
	rows, err := l.DebugRows()
	if err != nil {
		return err
	}
	for row, producers := range rows {
		if slices.Contains(Keys(producers), key) {
			return fmt.Errorf("%s still has producer %s under %s", l.Name, key, row)
		}
	}
	return nil
}

// HasProducers returns nil when /lookup shows exactly these producers, in any order.
func (l *Lookupd) HasProducers(topic string, want ...string) error {
	a, err := l.Lookup(topic)
	if err != nil {
		return err
	}
	if got := Keys(a.Producers); !SameSet(got, want) {
		return fmt.Errorf("%s: producers of %s are %v, want %v", l.Name, topic, got, want)
	}
	return nil
}

// HasNodes returns nil when /nodes shows exactly these producers, in any order.
func (l *Lookupd) HasNodes(want ...string) error {
	nodes, err := l.Nodes()
	if err != nil {
		return err
	}
	if got := Keys(nodes); !SameSet(got, want) {
		return fmt.Errorf("%s: nodes are %v, want %v", l.Name, got, want)
	}
	return nil
}

func SameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func HasAllTopics(l *Lookupd, want []string) error {
	topics, err := l.Topics()
	if err != nil {
		return err
	}
	slices.Sort(topics)
	for _, topic := range want {
		if _, found := slices.BinarySearch(topics, topic); !found {
			return fmt.Errorf("%s has lost %s, which was answered OK", l.Name, topic)
		}
	}
	return nil
}

// HasTopic returns nil when the topic is listed.
func (l *Lookupd) HasTopic(topic string) error {
	topics, err := l.Topics()
	if err == nil && !slices.Contains(topics, topic) {
		err = fmt.Errorf("%s does not list %s", l.Name, topic)
	}
	return err
}

// TopicsAndChannels lists topics and topic:channel, without duplicates.
func TopicsAndChannels(all ...*Lookupd) ([]string, error) {
	var names []string
	for _, l := range all {
		topics, err := l.Topics()
		if err != nil {
			return nil, err
		}
		names = append(names, topics...)
		for _, topic := range topics {
			channels, err := l.Channels(topic)
			if err != nil {
				return nil, err
			}
			for _, c := range channels {
				names = append(names, topic+":"+c)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func HTTPAddresses(all []*Lookupd) []string {
	var addresses []string
	for _, l := range all {
		addresses = append(addresses, l.HTTP)
	}
	return addresses
}

// HasChannel returns nil when the lookupd has exactly this channel of the topic, or none for "".
func (l *Lookupd) HasChannel(topic, want string) error {
	channels, err := l.Channels(topic)
	if err == nil && (want == "" && len(channels) > 0 || want != "" && !SameSet(channels, []string{want})) {
		err = fmt.Errorf("%s: channels of %s are %v, want %q", l.Name, topic, channels, want)
	}
	return err
}

// HasNoTopic returns nil when the lookupd does not know the topic.
func (l *Lookupd) HasNoTopic(topic string) error {
	a, err := Request(l.Client, http.MethodGet, "http://"+l.HTTP+"/lookup?topic="+url.QueryEscape(topic), "")
	if err == nil && a.Status != http.StatusNotFound {
		err = fmt.Errorf("%s: /lookup of a deleted topic: %d %s", l.Name, a.Status, a.Body)
	}
	return err
}
