package harness

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// Replica is one raftlookupd of a cluster.
type Replica struct {
	*Lookupd
	DataPath    string // its data path
	CommonArgs  []string
	Gossip      string
	Unreachable bool // no test client can reach it
}

// NewReplica prepares one replica with a new data path.
func NewReplica(t testing.TB, name string, args ...string) *Replica {
	t.Helper()
	r := &Replica{DataPath: filepath.Join(t.TempDir(), "data"), CommonArgs: args}
	r.AssignAddresses(t, name)
	return r
}

// AssignAddresses gives a stopped replica new addresses.
func (r *Replica) AssignAddresses(t testing.TB, name string) {
	t.Helper()
	r.Gossip = FreeAddress(t)
	own := []string{"-name", name, "-log-prefix", "[" + name + "] ", "-data-path", r.DataPath,
		"-cluster-address", FreeAddress(t), "-gossip-address", r.Gossip}
	r.Lookupd = NewLookupd(t, name, Programs.Raftlookupd, append(own, r.CommonArgs...))
	r.ReadyPath = "/readyz"
}

// Member and status are the fields of /cluster/status that tests read.
type Member struct {
	Name, ID, Role string
	Alive          bool
}

type Status struct {
	Name, ID, Role, Leader string
	Term                   uint64
	CommitIndex            uint64 `json:"commit_index"`
	AppliedIndex           uint64 `json:"applied_index"`
	Registry               struct {
		Index   uint64
		Pending int
	}
	Members []Member
}

func (r *Replica) Status() (Status, error) {
	var s Status
	err := r.Get("/cluster/status", &s)
	return s, err
}

func (r *Replica) Pause(t testing.TB) {
	t.Helper()
	if err := r.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	r.Unreachable = true
}

func (r *Replica) Resume(t testing.TB) {
	t.Helper()
	if err := r.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	r.Unreachable = false
}

func (r *Replica) Term(t *testing.T) uint64 {
	t.Helper()
	var s struct{ Term uint64 }
	if err := r.Get("/cluster/status", &s); err != nil {
		t.Fatal(err)
	}
	return s.Term
}

// HasLogged returns nil when the log has a line with that text.
func (r *Replica) HasLogged(text string) error {
	if !strings.Contains(r.Stderr.String(), text) {
		return fmt.Errorf("%s has not logged %q", r.Name, text)
	}
	return nil
}

// Unavailable returns nil when a GET is answered 503 with that message.
func (r *Replica) Unavailable(path, message string) error {
	a, err := Request(r.Client, http.MethodGet, "http://"+r.HTTP+path, "")
	if err != nil {
		return err
	}
	if a.Status != http.StatusServiceUnavailable || !strings.Contains(string(a.Body), message) {
		return fmt.Errorf("%s: GET %s: %d %s, want 503 with %q", r.Name, path, a.Status, a.Body, message)
	}
	return nil
}

// Lookupctl runs lookupctl against a replica. It must succeed.
func (r *Replica) Lookupctl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := r.TryLookupctl(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (r *Replica) TryLookupctl(t *testing.T, args ...string) (stdout string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*ClusterTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, Programs.Lookupctl, append([]string{"--addr", "http://" + r.HTTP}, args...)...)
	cmd.Env = subprocess.Environ()
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("lookupctl %s: %w: %s", strings.Join(args, " "), err, errs.String())
	}
	return out.String(), nil
}

// snapshotIndex returns the index of the newest snapshot in the replica's data path, or 0. The library names a snapshot
// term-index-time.
func (r *Replica) snapshotIndex() (uint64, error) {
	dirs, err := filepath.Glob(filepath.Join(r.DataPath, "snapshots", "*-*-*"))
	if err != nil {
		return 0, err
	}
	var newest uint64
	for _, dir := range dirs {
		if strings.HasSuffix(dir, ".tmp") {
			continue
		}
		index, err := strconv.ParseUint(strings.Split(filepath.Base(dir), "-")[1], 10, 64)
		if err != nil {
			return 0, err
		}
		newest = max(newest, index)
	}
	return newest, nil
}

// HasSnapshotAt returns nil when each of the replicas has a snapshot at that index or a later one.
func HasSnapshotAt(index uint64, replicas ...*Replica) error {
	for _, r := range replicas {
		at, err := r.snapshotIndex()
		if err == nil && at < index {
			err = fmt.Errorf("the newest snapshot of %s is at %d, want %d at least", r.Name, at, index)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
