package scenario

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/pace"
	"github.com/raftlookupd/raftlookupd/internal/testkit/ports"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

// world is what a story acts on: replicas on this machine, the network between them, and nsqds.
type world struct {
	t          testing.TB // of the present story
	dir        string
	alter      func(*cluster.Config) // the settings that the story has asked for
	nsqds      map[string]*nsqd      // by name
	named      map[string]string     // the replicas that the story has named with "let"
	end        []func()              // called when the story ends
	registered *registrations
	backup     *bytes.Buffer // the last one that was saved

	mu       sync.Mutex
	replicas map[string]*cluster.Replica // the running ones, by name
	ids      map[string]string           // the name of each id
	cut      map[string]bool             // names of the replicas that are cut off
	links    map[[2]string]bool          // names of two replicas between which the network is cut
	conns    []net.Conn                  // accepted by any replica
	log      strings.Builder             // what the replicas have said since the story began
}

// founders are the replicas with which each story begins.
var founders = []string{"r1", "r2", "r3"}

// newWorld starts a cluster of three replicas.
func newWorld(t testing.TB, alter func(*cluster.Config)) *world {
	t.Helper()
	w := &world{
		t:        t,
		dir:      t.TempDir(),
		alter:    alter,
		nsqds:    make(map[string]*nsqd),
		named:    make(map[string]string),
		replicas: make(map[string]*cluster.Replica),
		ids:      make(map[string]string),
		cut:      make(map[string]bool),
		links:    make(map[[2]string]bool),
	}
	t.Cleanup(w.close)
	for _, name := range founders {
		if err := w.start(name); err != nil {
			t.Fatal(err)
		}
	}
	w.await("the cluster is ready", w.healthy)
	return w
}

// close closes all replicas.
func (w *world) close() {
	for _, r := range w.running() {
		_ = r.Close()
	}
}

// await waits until ok returns nil.
func (w *world) await(what string, ok func() error) {
	w.t.Helper()
	eventually.True(w.t, 2*eventually.Soon, what, ok)
}

// Write adds lines of the replicas to the log.
func (w *world) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(b)
}

// said returns what the replicas have said since the last call.
func (w *world) said() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.log.Reset()
	return w.log.String()
}

// listener is a cluster port. It remembers its connections, so that a cut can end them.
type listener struct {
	net.Listener
	w *world
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.w.mu.Lock()
		defer l.w.mu.Unlock()
		l.w.conns = append(l.w.conns, c)
	}
	return c, err
}

// start starts a replica on its data path, with new ports. It looks for those that run.
func (w *world) start(name string, alter ...func(*cluster.Config)) error {
	if w.replica(name) != nil {
		return fmt.Errorf("%s runs already", name)
	}
	cfg := cluster.Config{
		Name:     name,
		DataPath: filepath.Join(w.dir, name),
		Version:  "0.0.0",
		Limits:   cluster.Limits{RegisterWindow: 256},
		Settings: tuning.Settings{
			CommitTimeout:     eventually.Soon,
			ReplicaGrace:      time.Hour,
			IsolationTimeout:  time.Hour,
			RaftTimeout:       pace.Of(500 * time.Millisecond),
			InactiveTimeout:   time.Hour,
			TombstoneLifetime: time.Hour,
			DeadAfter:         time.Hour,
		},
		Logger: slog.New(slog.NewTextHandler(w, nil)).With("replica", name),
	}
	port, gossip := ports.Pair()
	cfg.Listener, cfg.ClusterAdvertise = listener{port, w}, "127.0.0.1"
	cfg.Gossip.Bind, cfg.Gossip.Advertise = gossip, "127.0.0.1"
	cfg.Without.Replicas = func(id string) bool { return w.isCut(name, id) }
	if slices.Contains(founders, name) {
		cfg.BootstrapExpect = len(founders)
	}
	for _, r := range w.running() {
		cfg.Gossip.Join = append(cfg.Gossip.Join, gossipOf(r))
	}
	for _, change := range append(alter, w.alter) {
		change(&cfg)
	}
	r, err := cluster.Open(cfg)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replicas[name], w.ids[r.ID()] = r, name
	return nil
}

func gossipOf(r *cluster.Replica) string { return fmt.Sprintf("127.0.0.1:%d", r.GossipPort()) }

// stop closes a replica as the daemon does.
func (w *world) stop(name string) error {
	r := w.replica(name)
	if r == nil {
		return fmt.Errorf("%s does not run", name)
	}
	w.mu.Lock()
	delete(w.replicas, name)
	w.mu.Unlock()
	if err := r.Close(); err != nil { // on a busy machine it may take longer
		w.t.Log(err)
	}
	return nil
}

// wipe deletes the data of a stopped replica.
func (w *world) wipe(name string) error { return os.RemoveAll(filepath.Join(w.dir, name)) }

// reopen waits until a replica asks for a restart, and restarts it as the daemon does. alone says
// that it looks for no others.
func (w *world) reopen(name string, alone bool) error {
	r := w.replica(name)
	select {
	case <-r.Restart():
	case <-time.After(eventually.Soon):
		return fmt.Errorf("%s does not restart", name)
	}
	left := r.HasLeft()
	if err := w.stop(name); err != nil {
		return err
	}
	return w.start(name, func(cfg *cluster.Config) {
		if cfg.Left = left; alone {
			cfg.Gossip.Join = nil
		}
	})
}

// replica returns a running replica, or nil.
func (w *world) replica(name string) *cluster.Replica {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.replicas[name]
}

// running returns all running replicas in the order of their names.
func (w *world) running() (all []*cluster.Replica) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(w.replicas)) {
		all = append(all, w.replicas[name])
	}
	return all
}

// connected returns the running replicas that are not cut off.
func (w *world) connected() []*cluster.Replica {
	return slices.DeleteFunc(w.running(), func(r *cluster.Replica) bool { return w.isCut(r.Name(), "") })
}

// isCut reports whether the network between a replica and the one with an id is cut.
func (w *world) isCut(name, id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	other := w.ids[id]
	return name != other && (w.cut[name] || w.cut[other] || w.links[[2]string{name, other}])
}

// cutOff cuts all connections of a replica with others.
func (w *world) cutOff(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[name] = true
	w.drop()
}

// cutLink cuts the connections between two replicas.
func (w *world) cutLink(a, b string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links[[2]string{a, b}], w.links[[2]string{b, a}] = true, true
	w.drop()
}

// drop closes all connections, so that replicas connect again where they can. The caller holds the lock.
func (w *world) drop() {
	for _, c := range w.conns {
		_ = c.Close()
	}
	w.conns = nil
}

func (w *world) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cut)
	clear(w.links)
}

// leader returns the replica that leads those that are connected, or an error.
func (w *world) leader() (*cluster.Replica, error) {
	for _, r := range w.connected() {
		if _, _, leader, _ := r.Position(); leader != r.Name() {
			continue
		}
		// a majority has confirmed it
		if _, err := r.ReadFresh(w.t.Context(), consistency.Linearizable, ""); err == nil {
			return r, nil
		}
	}
	return nil, errors.New("no replica leads")
}

// role returns the role of a replica in the cluster, as the leader knows it.
func (w *world) role(name string) (string, error) {
	l, err := w.leader()
	if err != nil {
		return "", err
	}
	for _, m := range l.Status(w.t.Context()).Members {
		if r := w.replica(name); m.Name == name && (r == nil || m.ID == r.ID()) {
			return string(m.Role), nil
		}
	}
	return "none", nil
}

// healthy returns an error unless the founders, and no others, run, vote and have the same registry.
func (w *world) healthy() error {
	for _, name := range founders {
		r := w.replica(name)
		if r == nil {
			return fmt.Errorf("%s does not run", name)
		}
		if ok, reason := r.Ready(); !ok {
			return fmt.Errorf("%s %s", name, reason)
		}
		if role, err := w.role(name); err != nil || role != "voter" && role != "leader" {
			return fmt.Errorf("%s is %s: %w", name, role, err)
		}
	}
	if l, err := w.leader(); err != nil || len(l.Status(w.t.Context()).Members) != len(founders) {
		return fmt.Errorf("there are other members: %w", err)
	}
	return w.agree()
}
