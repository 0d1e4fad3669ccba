package harness

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// ClusterTimeout is long enough for an election or a snapshot on a busy machine.
	ClusterTimeout = 30 * time.Second

	// These are values of Member.Role.
	LeaderRole = "leader"
	VoterRole  = "voter"
	ReaderRole = "reader"
)

// Cluster is a set of replicas that form one cluster. Its checks and waits skip replicas that have
// exited or are marked Unreachable.
type Cluster struct {
	Replicas []*Replica
}

// NewCluster starts n replicas named r1, r2 and so on, and waits until all are ready, agree on a
// leader, use the newest log format and read from the replicated registry.
func NewCluster(t testing.TB, n int, args ...string) *Cluster {
	t.Helper()
	c := PrepareCluster(t, n, args...)
	for _, r := range c.Replicas {
		r.Launch(t)
	}
	c.WaitForLeader(t)
	// Until the newest log format is active, the nsqds of a failed replica may disappear from
	// lookups.
	Eventually(t, ClusterTimeout, func() error { return c.HasFormat(NewestFormat) })
	Eventually(t, ClusterTimeout, c.usesNoOverlay)
	return c
}

// usesNoOverlay checks that all replicas have left their overlay. If a cluster is slow to form, they keep it for a
// moment after they turn ready, and cannot confirm /channels meanwhile.
func (c *Cluster) usesNoOverlay() error {
	for _, r := range c.Running() {
		s, err := r.Status()
		if err != nil {
			return err
		}
		if s.Registry.Overlay {
			return fmt.Errorf("%s still serves its overlay", r.Name)
		}
	}
	return nil
}

// PrepareCluster is like NewCluster, but does not start the replicas. Both functions shorten
// -replica-grace and -isolation-timeout unless args override them.
func PrepareCluster(t testing.TB, n int, args ...string) *Cluster {
	t.Helper()
	SkipForNsqlookupd(t)
	c := &Cluster{}
	common := append([]string{"-replica-grace", "10s", "-isolation-timeout", "5s"}, args...)
	for i := range n {
		c.Replicas = append(c.Replicas, NewReplica(t, fmt.Sprintf("r%d", i+1)))
	}
	c.JoinAll(append(common, "-bootstrap-expect", strconv.Itoa(n)))
	return c
}

// JoinAll appends the given flags to each replica's arguments, together with a -join flag that
// lists all current gossip addresses.
func (c *Cluster) JoinAll(common []string) {
	common = append(slices.Clone(common), "-join", c.JoinList())
	for _, r := range c.Replicas {
		r.Args = append(slices.Clone(r.Args), common...)
	}
}

// JoinList returns the replicas' gossip addresses as a value for -join.
func (c *Cluster) JoinList() string {
	var addresses []string
	for _, r := range c.Replicas {
		addresses = append(addresses, r.Gossip)
	}
	return strings.Join(addresses, ",")
}

// TCPAddresses returns the addresses that nsqds connect to.
func (c *Cluster) TCPAddresses() []string {
	var addresses []string
	for _, r := range c.Replicas {
		addresses = append(addresses, r.Lookupd.TCP)
	}
	return addresses
}

// Running returns the replicas that have not exited and are not marked Unreachable.
func (c *Cluster) Running() []*Replica {
	return slices.DeleteFunc(slices.Clone(c.Replicas), func(r *Replica) bool {
		return r.Unreachable || r.Process != nil && r.HasExited()
	})
}

// Leader returns the leader. It returns an error unless the leader is running, and all running
// replicas are ready and agree on that leader.
func (c *Cluster) Leader() (*Replica, error) {
	var leader string
	for _, r := range c.Running() {
		if err := r.Get("/readyz", nil); err != nil {
			return nil, fmt.Errorf("%s: %w", r.Name, err)
		}
		s, err := r.Status()
		if err != nil {
			return nil, err
		}
		if s.Leader == "" || leader != "" && s.Leader != leader {
			return nil, fmt.Errorf("%s reports leader %q, another replica %q", r.Name, s.Leader, leader)
		}
		leader = s.Leader
	}
	for _, r := range c.Running() {
		if r.Name == leader {
			return r, nil
		}
	}
	return nil, fmt.Errorf("leader %q is not running", leader)
}

// WaitForLeader waits until all running replicas are ready and agree on a running leader.
func (c *Cluster) WaitForLeader(t testing.TB) *Replica {
	t.Helper()
	var leader *Replica
	Eventually(t, ClusterTimeout, func() (err error) {
		leader, err = c.Leader()
		return err
	})
	return leader
}

// Follower waits for a leader and returns another running replica.
func (c *Cluster) Follower(t testing.TB) *Replica {
	t.Helper()
	leader := c.WaitForLeader(t)
	i := slices.IndexFunc(c.Running(), func(r *Replica) bool { return r != leader })
	if i < 0 {
		t.Fatal("no follower is running")
	}
	return c.Running()[i]
}

// WaitConverged waits for a leader, and then until Converged succeeds.
func (c *Cluster) WaitConverged(t testing.TB) {
	t.Helper()
	c.WaitForLeader(t)
	Eventually(t, ClusterTimeout, c.Converged)
}

// Converged checks that all running replicas have the same fingerprint and return identical
// listings.
func (c *Cluster) Converged() error {
	index, err := c.CaughtUp()
	if err != nil {
		return err
	}
	return errors.Join(c.SameResponse(fmt.Sprintf("/cluster/fingerprint?index=%d", index)), c.sameListings())
}

// CaughtUp returns the last log index if all running replicas have applied it.
func (c *Cluster) CaughtUp() (uint64, error) {
	var index uint64
	for i, r := range c.Running() {
		s, err := r.Status()
		if err != nil {
			return 0, err
		}
		if i == 0 {
			index = s.AppliedIndex
		}
		if s.AppliedIndex != index || s.CommitIndex != index || s.Registry.Pending > 0 {
			return 0, fmt.Errorf("%s has applied %d of %d and has %d changes pending, another has applied %d",
				r.Name, s.AppliedIndex, s.CommitIndex, s.Registry.Pending, index)
		}
	}
	return index, nil
}

var errUnavailable = errors.New("status 503")

// SameResponse checks that all running replicas return the same body for a GET of path.
func (c *Cluster) SameResponse(path string) error {
	var first []byte
	for i, r := range c.Running() {
		a, err := Request(r.Client, http.MethodGet, "http://"+r.HTTP+path, "")
		if err != nil {
			return err
		}
		if a.Status == http.StatusServiceUnavailable {
			return fmt.Errorf("%s: GET %s: %w %s", r.Name, path, errUnavailable, a.Body)
		}
		if a.Status != http.StatusOK && a.Status != http.StatusNotFound {
			return fmt.Errorf("%s: GET %s: %d %s", r.Name, path, a.Status, a.Body)
		}
		if i == 0 {
			first = a.Body
		}
		if string(a.Body) != string(first) {
			return fmt.Errorf("GET %s: %s answers %s, another %s", path, r.Name, a.Body, first)
		}
	}
	return nil
}

func (c *Cluster) sameListings() error {
	if err := errors.Join(c.SameResponse("/topics"), c.SameResponse("/nodes")); err != nil {
		return err
	}
	topics, err := c.Running()[0].Topics()
	if err != nil {
		return err
	}
	// For a topic without channels, /channels returns 503 unless a quorum confirms the read within
	// 200 ms. A busy machine can miss that limit, so one comparison in twenty may be repeated.
	repeats := len(topics) / 20
	for _, topic := range topics {
		query := "?topic=" + url.QueryEscape(topic)
		channels := c.SameResponse("/channels" + query)
		for ; errors.Is(channels, errUnavailable) && repeats > 0; repeats-- {
			channels = c.SameResponse("/channels" + query)
		}
		if err := errors.Join(c.SameResponse("/lookup"+query), channels); err != nil {
			return err
		}
	}
	return nil
}

// CheckAll calls the given function for every running replica and returns the first error.
func (c *Cluster) CheckAll(check func(*Lookupd) error) error {
	for _, r := range c.Running() {
		if err := check(r.Lookupd); err != nil {
			return fmt.Errorf("%s: %w", r.Name, err)
		}
	}
	return nil
}

// HasRole checks that every running replica lists the member with the given name exactly once, with
// the given role.
func (c *Cluster) HasRole(name, role string) error {
	for _, r := range c.Running() {
		s, err := r.Status()
		if err != nil {
			return err
		}
		var roles []string
		for _, m := range s.Members {
			if m.Name == name {
				roles = append(roles, m.Role)
			}
		}
		if !slices.Equal(roles, []string{role}) {
			return fmt.Errorf("%s lists %s as %v, want %s once", r.Name, name, roles, role)
		}
	}
	return nil
}

// DefaultTimeouts holds flags that restore the default timeouts, which PrepareCluster shortens.
var DefaultTimeouts = []string{"-replica-grace", "60s", "-isolation-timeout", "30s"}

// CreateTopics creates the topics through every running replica.
func (c *Cluster) CreateTopics(t *testing.T, topics ...string) {
	t.Helper()
	for _, r := range c.Running() {
		for _, topic := range topics {
			if err := r.Post("/topic/create?topic=" + topic); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// StopAll stops the given replicas one at a time with SIGTERM. Each must exit with code 0.
func (c *Cluster) StopAll(t *testing.T, replicas ...*Replica) {
	t.Helper()
	for _, r := range replicas {
		if code := r.Stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("%s: exit code %d", r.Name, code)
		}
	}
}

// StartAll starts the given replicas and waits for the cluster to converge. StartAll fails the test
// if one of the replicas exits or does not become ready.
func (c *Cluster) StartAll(t *testing.T, replicas ...*Replica) {
	t.Helper()
	for _, r := range replicas {
		r.Launch(t)
	}
	for _, r := range replicas {
		Eventually(t, ClusterTimeout, func() error {
			err := r.Serving()
			if errors.Is(err, errExited) {
				t.Fatalf("%s has exited: %s", r.Name, r.LastLine())
			}
			return err
		})
	}
	c.WaitConverged(t)
}

// StartReadyAndUnready starts two unrelated replicas: one that is ready, and one that waits forever
// for its cluster to form.
func StartReadyAndUnready(t *testing.T) (ready, unready *Replica) {
	t.Helper()
	SkipForNsqlookupd(t)
	ready, unready = NewReplica(t, "r1"), NewReplica(t, "r2", "-bootstrap-expect", "3", "-join", FreeAddress(t))
	ready.Start(t)
	unready.Launch(t)
	Eventually(t, Timeout, func() error { return unready.Unavailable("/readyz", "") })
	return ready, unready
}

// HasTopics checks that every running replica lists all of the topics.
func (c *Cluster) HasTopics(topics ...string) error {
	return c.CheckAll(func(l *Lookupd) error {
		for _, topic := range topics {
			if err := l.HasTopic(topic); err != nil {
				return err
			}
		}
		return nil
	})
}

// ReplaceBinary restarts r with another binary on the same data path, and waits for a leader.
func (c *Cluster) ReplaceBinary(t *testing.T, r *Replica, bin string) {
	t.Helper()
	start := time.Now()
	if code := r.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("%s: exit code %d", r.Name, code)
	}
	r.Bin = bin
	r.Launch(t)
	c.WaitForLeader(t)
	c.RequireAllRunning(t)
	t.Logf("%s is replaced: %v", r.Name, time.Since(start).Round(time.Millisecond))
}

// RequireAllRunning fails the test if any replica has exited.
func (c *Cluster) RequireAllRunning(t *testing.T) {
	t.Helper()
	for _, r := range c.Replicas {
		if r.HasExited() {
			t.Fatalf("%s has exited: %s", r.Name, r.LastLine())
		}
	}
}

// MakeLeader transfers leadership to r.
func (c *Cluster) MakeLeader(t *testing.T, r *Replica) {
	t.Helper()
	start := time.Now()
	Eventually(t, ClusterTimeout, func() error {
		if leader, err := c.Leader(); err != nil || leader == r {
			return err
		}
		_, err := c.Running()[0].TryLookupctl(t, "transfer", r.Name)
		return errors.Join(err, errors.New("leadership transfer requested"))
	})
	t.Logf("%s leads: %v", r.Name, time.Since(start).Round(time.Millisecond))
}

// NewestFormat is the newest log format that this version supports.
const NewestFormat = 2

// HasFormat checks that every running replica reports the given log format as active.
func (c *Cluster) HasFormat(want uint64) error {
	for _, r := range c.Running() {
		var s struct {
			Registry struct {
				EntryFormat *uint64 `json:"entry_format"`
			}
		}
		if err := r.Get("/cluster/status", &s); err != nil {
			return err
		}
		if got := s.Registry.EntryFormat; got == nil || *got != want {
			return fmt.Errorf("%s does not report log format %d as active", r.Name, want)
		}
	}
	return nil
}
