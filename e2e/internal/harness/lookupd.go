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

// Lookupd is an nsqlookupd or raftlookupd process. It can be restarted with the same arguments, and
// therefore keeps its addresses and data.
type Lookupd struct {
	*Process
	Name, Bin string
	Args      []string
	// TCP and HTTP are the listen addresses, as host:port.
	TCP, HTTP string
	Client    *http.Client
	// ReadyPath is the HTTP path that returns 200 once the server is ready.
	ReadyPath string
}

// StartNsqlookupd starts a real nsqlookupd and waits until it serves.
func StartNsqlookupd(t *testing.T, args ...string) *Lookupd {
	t.Helper()
	l := NewLookupd(t, "nsqlookupd", Program("nsqlookupd"), args)
	l.Start(t)
	return l
}

// StartRaftlookupd starts a single-replica cluster and waits until it is ready. With
// E2E_BIN=nsqlookupd, the function starts an nsqlookupd instead.
func StartRaftlookupd(t *testing.T, args ...string) *Lookupd {
	t.Helper()
	l := NewRaftlookupd(t, args...)
	l.Start(t)
	return l
}

// NewRaftlookupd is like StartRaftlookupd, but does not start the process.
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

// NewLookupd prepares bin to run on free TCP and HTTP ports, without starting it.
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

// Start starts the process and waits until it is ready.
func (l *Lookupd) Start(t testing.TB) {
	t.Helper()
	l.Launch(t)
	Eventually(t, Timeout, l.Serving)
}

// Launch starts the process without waiting for it.
func (l *Lookupd) Launch(t testing.TB) {
	t.Helper()
	l.Client.CloseIdleConnections()
	l.Process = StartProcess(t, l.Name, l.Bin, l.Args...)
}

var errExited = errors.New("the program has exited")

// Serving checks that the process is running and ready.
func (l *Lookupd) Serving() error {
	if l.HasExited() {
		return fmt.Errorf("%w: %s", errExited, l.Stderr.Tail())
	}
	if err := l.Get("/ping", nil); err != nil {
		return err
	}
	return l.Get(l.ReadyPath, nil)
}

// Producer is an entry of /lookup or /nodes.
type Producer struct {
	RemoteAddress    string   `json:"remote_address"`
	BroadcastAddress string   `json:"broadcast_address"`
	TCPPort          int      `json:"tcp_port"`
	HTTPPort         int      `json:"http_port"`
	Topics           []string `json:"topics"`
	Tombstones       []bool   `json:"tombstones"`
}

// Key returns broadcast_address:tcp_port, by which raftlookupd and the tests identify a producer.
func (p Producer) Key() string { return fmt.Sprintf("%s:%d", p.BroadcastAddress, p.TCPPort) }

// Keys returns the key of each producer.
func Keys(producers []Producer) []string {
	var out []string
	for _, p := range producers {
		out = append(out, p.Key())
	}
	return out
}

// LookupResponse is the body of /lookup. /nodes fills only Producers.
type LookupResponse struct {
	Channels  []string   `json:"channels"`
	Producers []Producer `json:"producers"`
}

// Get requests the path, which must return 200. If out is not nil, Get decodes the body into it.
func (l *Lookupd) Get(path string, out any) error {
	return Call(l.Client, http.MethodGet, "http://"+l.HTTP+path, "", out)
}

// Post sends an empty POST to path, which must return 200.
func (l *Lookupd) Post(path string) error {
	return Call(l.Client, http.MethodPost, "http://"+l.HTTP+path, "", nil)
}

// Lookup returns the response of /lookup for topic.
func (l *Lookupd) Lookup(topic string) (LookupResponse, error) {
	var a LookupResponse
	err := l.Get("/lookup?topic="+url.QueryEscape(topic), &a)
	return a, err
}

// Nodes returns the producers in /nodes.
func (l *Lookupd) Nodes() ([]Producer, error) {
	var a LookupResponse
	err := l.Get("/nodes", &a)
	return a.Producers, err
}

// Topics returns the names in /topics.
func (l *Lookupd) Topics() ([]string, error) {
	var a struct {
		Topics []string `json:"topics"`
	}
	err := l.Get("/topics", &a)
	return a.Topics, err
}

// Channels returns the names in /channels for topic.
func (l *Lookupd) Channels(topic string) ([]string, error) {
	var a LookupResponse
	err := l.Get("/channels?topic="+url.QueryEscape(topic), &a)
	return a.Channels, err
}

// DebugRows returns the producers in /debug, keyed by "category:topic:channel".
func (l *Lookupd) DebugRows() (map[string][]Producer, error) {
	var rows map[string][]Producer
	err := l.Get("/debug", &rows)
	return rows, err
}

// HasForgotten checks that the producer with the given key no longer appears in /debug.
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

// HasProducers checks that /lookup lists exactly the wanted producers, in any order.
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

// HasNodes checks that /nodes lists exactly the wanted producers, in any order.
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

// SameSet reports whether a and b contain the same strings equally often, in any order.
func SameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// HasAllTopics uses a single request to check that l lists all of the given topics.
func HasAllTopics(l *Lookupd, want []string) error {
	topics, err := l.Topics()
	if err != nil {
		return err
	}
	slices.Sort(topics)
	for _, topic := range want {
		if _, found := slices.BinarySearch(topics, topic); !found {
			return fmt.Errorf("%s has lost %s, which was acknowledged", l.Name, topic)
		}
	}
	return nil
}

// HasTopic checks that /topics lists topic.
func (l *Lookupd) HasTopic(topic string) error {
	topics, err := l.Topics()
	if err == nil && !slices.Contains(topics, topic) {
		err = fmt.Errorf("%s does not list %s", l.Name, topic)
	}
	return err
}

// TopicsAndChannels returns the sorted union of the lookupds' topics and channels. Channels have
// the form topic:channel.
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

// HTTPAddresses returns the HTTP address of each lookupd.
func HTTPAddresses(all []*Lookupd) []string {
	var addresses []string
	for _, l := range all {
		addresses = append(addresses, l.HTTP)
	}
	return addresses
}

// HasChannel checks that the topic has exactly one channel, with the wanted name. If want is empty,
// HasChannel checks that the topic has no channels.
func (l *Lookupd) HasChannel(topic, want string) error {
	channels, err := l.Channels(topic)
	if err == nil && (want == "" && len(channels) > 0 || want != "" && !SameSet(channels, []string{want})) {
		err = fmt.Errorf("%s: channels of %s are %v, want %q", l.Name, topic, channels, want)
	}
	return err
}

// HasNoTopic checks that /lookup returns 404 for topic.
func (l *Lookupd) HasNoTopic(topic string) error {
	a, err := Request(l.Client, http.MethodGet, "http://"+l.HTTP+"/lookup?topic="+url.QueryEscape(topic), "")
	if err == nil && a.Status != http.StatusNotFound {
		err = fmt.Errorf("%s: /lookup of a deleted topic: %d %s", l.Name, a.Status, a.Body)
	}
	return err
}
