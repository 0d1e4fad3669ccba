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

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// Replica is one raftlookupd in a cluster.
type Replica struct {
	*Lookupd
	DataPath   string
	CommonArgs []string
	Gossip     string
	// Unreachable makes the Cluster's checks skip the replica, for example while it is paused.
	Unreachable bool
}

// NewReplica prepares a replica with an empty data path, without starting it.
func NewReplica(t testing.TB, name string, args ...string) *Replica {
	t.Helper()
	r := &Replica{DataPath: filepath.Join(t.TempDir(), "data"), CommonArgs: args}
	r.AssignAddresses(t, name)
	return r
}

// AssignAddresses gives a stopped replica new listen addresses, and rebuilds the Args field from
// those addresses and CommonArgs.
func (r *Replica) AssignAddresses(t testing.TB, name string) {
	t.Helper()
	r.Gossip = FreeAddress(t)
	own := []string{"-name", name, "-log-prefix", "[" + name + "] ", "-data-path", r.DataPath,
		"-cluster-address", FreeAddress(t), "-gossip-address", r.Gossip}
	r.Lookupd = NewLookupd(t, name, Programs.Raftlookupd, append(own, r.CommonArgs...))
	r.ReadyPath = "/readyz"
}

// Member is an entry of the member list in /cluster/status.
type Member struct {
	Name, ID, Role string
	Alive          bool
}

// Status holds the fields of /cluster/status that tests read.
type Status struct {
	Name, ID, Role, Leader string
	Term                   uint64
	CommitIndex            uint64 `json:"commit_index"`
	AppliedIndex           uint64 `json:"applied_index"`
	Registry               struct {
		Index   uint64
		Pending int
		Overlay bool
	}
	Members []Member
}

// Status requests /cluster/status.
func (r *Replica) Status() (Status, error) {
	var s Status
	err := r.Get("/cluster/status", &s)
	return s, err
}

// Pause stops the process with SIGSTOP and marks the replica Unreachable.
func (r *Replica) Pause(t testing.TB) {
	t.Helper()
	if err := r.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	r.Unreachable = true
}

// Resume undoes Pause.
func (r *Replica) Resume(t testing.TB) {
	t.Helper()
	if err := r.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	r.Unreachable = false
}

// Term returns the replica's current Raft term.
func (r *Replica) Term(t *testing.T) uint64 {
	t.Helper()
	var s struct{ Term uint64 }
	if err := r.Get("/cluster/status", &s); err != nil {
		t.Fatal(err)
	}
	return s.Term
}

// HasLogged checks that the replica's log contains text.
func (r *Replica) HasLogged(text string) error {
	if !strings.Contains(r.Stderr.String(), text) {
		return fmt.Errorf("%s has not logged %q", r.Name, text)
	}
	return nil
}

// Unavailable checks that a GET of path returns 503 with a body that contains message.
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

// Lookupctl runs lookupctl against the replica and returns its standard output. The test fails if
// lookupctl does.
func (r *Replica) Lookupctl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := r.TryLookupctl(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TryLookupctl is like Lookupctl, but returns the error, which includes standard error.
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

// snapshotIndex returns the index of the newest snapshot in the data path, or 0. hashicorp/raft
// gives snapshots names of the form TERM-INDEX-TIME.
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

// HasSnapshotAt checks that each replica has a snapshot at index or later.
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
