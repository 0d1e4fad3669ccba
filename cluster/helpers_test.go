package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// testConfig returns the default configuration for a replica named r1 that forms a cluster by itself. It has its own
// machine and an empty data path.
func testConfig(t testing.TB) Config {
	t.Helper()
	return configAt(t, t.TempDir())
}

// configAt is like testConfig with the given data path.
func configAt(t testing.TB, dir string) Config {
	t.Helper()
	h, ip := newHost(t)
	bind := fmt.Sprint(ip, ":", gossipPortNumber)
	if _, ok := t.(*testing.B); ok {
		bind = ip + ":0"
	}
	defaults := config.Default("r1")
	return Config{
		Host:            h,
		Name:            "r1",
		DataPath:        dir,
		Version:         "0.0.0",
		Limits:          Limits{RegisterWindow: defaults.RegisterWindow},
		Settings:        defaults.Settings,
		Network:         Network{Gossip: gossip.Config{Bind: bind, Advertise: ip}, ClusterAdvertise: ip},
		BootstrapExpect: 1,
		Logger:          discard,
	}
}

// listenForReplicas opens the cluster port of a replica. On a simulated machine it is the default port.
func listenForReplicas(t testing.TB, cfg Config) net.Listener {
	t.Helper()
	if _, ok := t.(*testing.B); ok {
		return listen(t)
	}
	return listenOn(t, cfg.Host, fmt.Sprint(cfg.Gossip.Advertise, ":", clusterPortNumber))
}

// openListening calls Open, after opening the cluster port unless cfg has one.
func openListening(t testing.TB, cfg Config) (*Replica, error) {
	t.Helper()
	if cfg.Listener == nil {
		cfg.Listener = listenForReplicas(t, cfg)
	}
	return Open(cfg)
}

// open opens a replica. It is closed at the end of the test, at the latest.
func open(t testing.TB, cfg Config) *Replica {
	t.Helper()
	r, err := openListening(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

// openReady opens a replica and waits until it is ready. If it is the leader, it also waits for the first entries of a
// new cluster.
func openReady(t testing.TB, cfg Config) *Replica {
	t.Helper()
	r := open(t, cfg)
	waitReady(t, r)
	if r.terms.Term().Own {
		awaitFormat(t, r)
		eventually.True(t, eventually.Soon, "the cluster's id is stored", func() error {
			if r.data.Cluster() == "" {
				return errors.New("the replica is still forming it")
			}
			return nil
		})
		awaitKeys(t, r)
	}
	return r
}

// awaitKeys waits until every server has the keys of the cluster.
func awaitKeys(t testing.TB, r *Replica) {
	t.Helper()
	eventually.True(t, eventually.Soon, "the cluster has keys", func() error {
		if !r.keys.Get(r.data.Cluster()).Required {
			return errors.New("not every server has them")
		}
		return nil
	})
}

// openPort returns a cluster port that is not part of any replica. It is closed when the test ends.
func openPort(t testing.TB, as port.Local, store *keys.Store, table *peers.Table) *port.Port {
	h, ip := newHost(t)
	l := listenOn(t, h, ip+":0")
	p := port.New(port.Config{Host: h, Listener: l, Local: as, Peers: table, Keys: store, Log: discard})
	t.Cleanup(func() { p.Close(); p.Wait() })
	return p
}

func waitReady(t testing.TB, r *Replica) {
	t.Helper()
	eventually.True(t, eventually.Soon, "replica ready", func() error {
		if ok, reason := r.Ready(); !ok {
			return errors.New(reason)
		}
		return nil
	})
}

// storesOf opens the stores of a data path, as a start does. The returned function closes both.
func storesOf(t testing.TB, dir string) (s *storage.Stores, closeStores func()) {
	t.Helper()
	_, s, closeStores = dataOf(t, dir)
	return s, closeStores
}

// dataOf opens a data path and its stores, as a start does. The returned function closes both.
func dataOf(t testing.TB, dir string) (d *storage.DataPath, s *storage.Stores, closeData func()) {
	t.Helper()
	d, err := storage.OpenDataPath(dir, "", false)
	if err != nil {
		t.Fatal(err)
	}
	s, err = storage.OpenStores(d, hclog.NewNullLogger())
	if err != nil {
		d.Close()
		t.Fatal(err)
	}
	return d, s, func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		d.Close()
	}
}

// mustClose closes a replica, and fails the test if that returns an error.
func mustClose(t testing.TB, r *Replica) {
	t.Helper()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

// awaitFormat waits until the cluster has switched to the newest log format, which takes a log entry.
func awaitFormat(t testing.TB, r *Replica) {
	t.Helper()
	eventually.True(t, eventually.Soon, "the format is in force", func() error {
		if in := r.registry.State().Format(); in < duties.KnownFormat {
			return fmt.Errorf("format %d is", in)
		}
		return nil
	})
}

// awaitApplied waits until all changes in the journal are applied.
func awaitApplied(t testing.TB, r *Replica) {
	t.Helper()
	eventually.True(t, eventually.Soon, "journal empty", func() error {
		if n := r.journal.Length(); n > 0 {
			return fmt.Errorf("%d changes wait", n)
		}
		return nil
	})
}

// nsqd returns the info of the n-th nsqd.
func nsqd(n int) fsm.ProducerInfo {
	return fsm.ProducerInfo{
		RemoteAddress:    fmt.Sprintf("10.0.0.1:%d", 50000+n),
		Hostname:         "h",
		BroadcastAddress: fmt.Sprintf("nsqd-%d", n),
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}
}

func session(t testing.TB, r *Replica, n int) *local.Session {
	t.Helper()
	s, err := r.OpenSession(nsqd(n), func() {})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// endSession ends a session whose nsqd has closed the connection to a healthy replica.
func endSession(s *local.Session) { s.End(fsm.KindCloseSession) }

func register(t testing.TB, s *local.Session, topic, channel string) {
	t.Helper()
	if pending, err := s.Register(topic, channel); pending || err != nil {
		t.Fatalf("REGISTER %s %s: pending %v, error %v", topic, channel, pending, err)
	}
}

func read(t testing.TB, r *Replica) *fsm.State {
	t.Helper()
	s, err := r.Read(context.Background(), "")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// lists reports whether a lookup of the topic shows the n-th nsqd.
func lists(s *fsm.State, topic string, n int) bool {
	body, ok := s.Lookup(topic)
	return ok && strings.Contains(string(body), fmt.Sprintf(`"nsqd-%d"`, n))
}

// checkOpenRejects checks that Open rejects a data path without changing it. The error must be a
// one-line ErrData that contains all of advice.
func checkOpenRejects(t testing.TB, cfg Config, advice ...string) error {
	t.Helper()
	before := trees.Read(t, cfg.DataPath, storage.LockFile)
	r, err := openListening(t, cfg)
	if err == nil {
		_ = r.Close()
		t.Fatal("Open took the data path")
	}
	checkDataError(t, err, cfg.DataPath, advice...)
	if path := trees.Difference(before, trees.Read(t, cfg.DataPath, storage.LockFile)); path != "" {
		t.Errorf("Open changed %s; it said: %v", path, err)
	}
	return err
}

func checkDataError(t testing.TB, err error, dir string, advice ...string) {
	t.Helper()
	if !errors.Is(err, storage.ErrData) {
		t.Fatalf("error is no errData: %v", err)
	}
	text := err.Error()
	if strings.Contains(text, "\n") {
		t.Errorf("error has more than one line: %q", text)
	}
	if !strings.Contains(text, dir) {
		t.Errorf("error does not name %s: %s", dir, text)
	}
	for _, a := range advice {
		if !strings.Contains(text, a) {
			t.Errorf("error does not say %q: %s", a, text)
		}
	}
}

// topicChange returns a change that differs for each n.
func topicChange(n int) fsm.Change { return fsm.CreateTopic(fmt.Sprintf("t%d", n)) }

func mustAppend(t testing.TB, j *journal.Journal, c fsm.Change, owner journal.Completer) uint64 {
	t.Helper()
	n, err := j.Append(c, owner)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

var discard = slog.New(slog.DiscardHandler)

// change commits a change. It retries during an election, so a deletion may find that an earlier attempt has
// succeeded.
func change(t testing.TB, r *Replica, c fsm.Change) {
	t.Helper()
	again := false
	eventually.True(t, eventually.Soon, "a change", func() error {
		err := r.Change(context.Background(), c)
		if errors.Is(err, api.ErrNoLeader) || errors.Is(err, api.ErrNotCommitted) {
			again = true
			return err
		}
		if err != nil && !(again && errors.Is(err, fsm.ErrChannelNotFound)) {
			t.Fatal(err)
		}
		return nil
	})
}

// listings returns the concatenated responses to all kinds of lookups.
func listings(s *fsm.State) string {
	text := string(s.Topics()) + string(s.Nodes()) + string(s.Channels(fsm.AllTopics))
	all, _ := s.Lookup(fsm.AllTopics)
	return text + string(all)
}

// populate creates topics, channels, producers, orphans and tombstones on a replica.
func populate(t testing.TB, r *Replica) {
	t.Helper()
	for n := range 5 {
		s := session(t, r, n)
		register(t, s, "topic", fmt.Sprintf("channel-%d", n))
		register(t, s, fmt.Sprintf("topic-%d", n), "x#ephemeral")
		s.Ping()
	}
	change(t, r, fsm.CreateTopic("empty"))
	change(t, r, fsm.CreateChannel("topic", "extra"))
	change(t, r, fsm.Tombstone("topic", "nsqd-3:4151"))
	awaitApplied(t, r)
}

func identityOf(t testing.TB, dir string) storage.Identity {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(dir, storage.IdentityFile))
	if err != nil {
		t.Fatal(err)
	}
	var id storage.Identity
	if err := json.Unmarshal(raw, &id); err != nil {
		t.Fatal(err)
	}
	return id
}

func writeIdentity(t testing.TB, dir string, id storage.Identity) {
	t.Helper()
	raw, err := json.Marshal(id)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, storage.IdentityFile), raw, 0o644); err != nil {
		t.Fatal(err)
	}
}

// blocked makes every write of a file in a data path fail, until the returned path is removed.
func blocked(t testing.TB, dir, file string) (path string) {
	t.Helper()
	path = filepath.Join(dir, file+".tmp")
	if err := os.Mkdir(path, 0o755); err != nil {
		t.Error(err)
	}
	return path
}

type fixedPeer port.Peer

func (i fixedPeer) Self() port.Peer     { return port.Peer(i) }
func (i fixedPeer) Hello() peers.Hello  { return peers.Hello{} }
func (i fixedPeer) DataRejected(string) {}

// Open is NewNode followed by a single attempt to attach. The caller must call Close, unless Open fails.
func Open(cfg Config) (*Replica, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("configure replica: %w", err)
	}
	n := NewNode(cfg)
	if err := n.open(n.settings); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n.replica.Load(), nil
}
