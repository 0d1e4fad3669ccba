package clustertest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

const (
	clusterPort = 4162
	gossipPort  = 4163
)

func TestMain(m *testing.M) {
	// A simulation has a small heap and allocates quickly, so the default would collect garbage all the time.
	debug.SetGCPercent(400)
	m.Run()
}

type (
	replica = *simulation.Replica
	cluster = simulation.Cluster
)

// world adds this package's actions and assertions to a simulation.
type world struct {
	*simulation.World
	nsqds map[int]*simnet.Machine
}

func simulate(t *testing.T, body func(w *world)) {
	t.Helper()
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) { body(&world{w, make(map[int]*simnet.Machine)}) })
}

// startOne starts r1 as a cluster of its own.
func (w *world) startOne(flags ...string) replica { return w.startSingle("r1", flags...) }

// startSingle starts a cluster of one replica, and waits until it has written its first entries.
func (w *world) startSingle(name string, flags ...string) replica {
	r := w.AddReplica(name, flags...)
	w.start(r)
	w.awaitStatus(r, "the newest log format is in force", func(s api.Status) bool {
		return s.Registry.EntryFormat == fsm.MaxFormat
	})
	return r
}

// startCluster starts r1, r2 and so on, and waits until they have written their first entries.
func (w *world) startCluster(size int, flags ...string) cluster {
	return w.form(w.AddCluster("r", size, flags...))
}

// form is like startCluster for replicas that are already installed.
func (w *world) form(c cluster) cluster {
	var timeout time.Duration
	for _, r := range c {
		w.Must(r.Start())
		timeout = max(timeout, r.RaftTimeout())
	}
	// Raft waits for up to twice its timeout before the first election.
	limit := 2*timeout + simulation.Patience
	w.awaitStatusWithin(limit, c[0], "the newest log format is in force", func(s api.Status) bool {
		return s.Registry.EntryFormat == fsm.MaxFormat
	})
	w.Await("the cluster forms", c.Healthy)
	w.awaitKeys(c)
	return c
}

// start starts the replicas, and waits until they are ready.
func (w *world) start(replicas ...replica) {
	for _, r := range replicas {
		w.Must(r.Start())
	}
	w.awaitReady(replicas...)
}

func (w *world) awaitReady(replicas ...replica) {
	for _, r := range replicas {
		w.Await(r.Name()+" is ready", r.Ready)
	}
}

// startJoining starts a new replica that joins r1. It does not wait for the replica.
func (w *world) startJoining(name string, flags ...string) replica {
	r := w.AddReplica(name, append([]string{"-join=r1"}, flags...)...)
	w.Must(r.Start())
	return r
}

// stop stops the replicas one after another. Each must exit without an error.
func (w *world) stop(replicas ...replica) {
	for _, r := range replicas {
		w.Must(r.Stop())
	}
}

// restart stops a replica, adds flags to its command line, and waits until it is ready again.
func (w *world) restart(r replica, flags ...string) {
	w.Must(r.Stop())
	r.Flags = append(r.Flags, flags...)
	w.start(r)
}

// choose returns the leader, or a follower.
func choose(c cluster, role string) replica {
	if role == "leader" {
		return c.AwaitLeader()
	}
	return follower(c)
}

func follower(c cluster) replica { return c.Running().Without(c.AwaitLeader())[0] }

// resetConnections breaks the connections between r and the other replicas.
func (w *world) resetConnections(r replica) {
	for _, other := range cluster(w.Replicas()).Without(r) {
		w.Net.ResetConnections(r.Machine, other.Machine)
	}
}

// requireToken returns the flag for an auth file in which token belongs to a caller of the same name.
func (w *world) requireToken(token string) string {
	const entry = "[[entry]]\nname = '%s'\ntoken_sha256 = '%x'\nmay = ['read', 'write', 'admin']\n"
	file := filepath.Join(w.TempDir(), "auth.toml")
	w.write(file, fmt.Sprintf(entry, token, sha256.Sum256([]byte(token))))
	return "-auth-file=" + file
}

func (w *world) write(file, content string) { w.Must(os.WriteFile(file, []byte(content), 0o600)) }

func (w *world) status(r replica) api.Status {
	s, err := r.Status()
	w.Must(err)
	return s
}

func (w *world) awaitStatus(r replica, what string, holds func(api.Status) bool) {
	w.awaitStatusWithin(simulation.Patience, r, what, holds)
}

func (w *world) awaitStatusWithin(limit time.Duration, r replica, what string, holds func(api.Status) bool) {
	w.AwaitWithin(limit, r.Name()+": "+what, func() error {
		s, err := r.Status()
		if err == nil && !holds(s) {
			err = fmt.Errorf("the status is %+v", s)
		}
		return err
	})
}

// awaitApplied waits until the replica has no pending changes.
func (w *world) awaitApplied(r replica) {
	w.awaitStatus(r, "no change is pending", func(s api.Status) bool { return s.Registry.Pending == 0 })
}

// agree waits until the running replicas have applied all their changes, and have the same registry.
func (w *world) agree(c cluster) {
	for _, r := range c.Running() {
		w.awaitApplied(r)
	}
	w.Await("the replicas agree", c.Agree)
}

// awaitVoter waits until the replica is ready, and is a voter in the cluster of member.
func (w *world) awaitVoter(r, member replica) {
	w.Await(r.Name()+" is a voter", func() error {
		own, err := r.Status()
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(w.status(member).Members, func(m api.Member) bool {
			return m.ID == own.ID && m.Role.Votes()
		}) {
			return fmt.Errorf("it is waiting for %q", own.WaitingFor)
		}
		return r.Ready()
	})
}

// awaitWaitingFor waits until the replica's reason for not being in a cluster contains all parts.
func (w *world) awaitWaitingFor(r replica, parts ...string) {
	w.awaitStatus(r, fmt.Sprintf("waiting for %q", parts), func(s api.Status) bool {
		return containsAll(s.WaitingFor, parts...)
	})
}

// awaitLine waits until the replica has logged a line that contains all parts.
func (w *world) awaitLine(r replica, parts ...string) {
	w.Await(fmt.Sprintf("%s logs %q", r, parts), func() error {
		if countLines(r, parts...) == 0 {
			return errors.New("there is no such line")
		}
		return nil
	})
}

func countLines(r replica, parts ...string) (n int) {
	for line := range strings.Lines(r.Log()) {
		if containsAll(line, parts...) {
			n++
		}
	}
	return n
}

// awaitExit waits until the daemon has exited, and checks that its error contains all parts.
func (w *world) awaitExit(r replica, parts ...string) error {
	w.AwaitWithin(2*time.Minute, r.Name()+" exits", func() error {
		if r.Running() {
			return errors.New("it is running")
		}
		return nil
	})
	w.checkError(r.Err(), parts...)
	return r.Err()
}

// checkError checks that err is not nil, and that its description contains all parts.
func (w *world) checkError(err error, parts ...string) {
	if err == nil || !containsAll(describe(err), parts...) {
		w.Fatalf("got the error %s, want one with %q", describe(err), parts)
	}
}

// describe returns the text of an error. For an HTTP response, that is the error code and the reason.
func describe(err error) string {
	if response, ok := errors.AsType[*api.Error](err); ok {
		return response.Message + ": " + response.Reason
	}
	return fmt.Sprint(err)
}

// hasCode reports whether err is an HTTP response with the same error code as one of the given errors.
func hasCode(err error, codes ...*api.Error) bool {
	response, ok := errors.AsType[*api.Error](err)
	return ok && slices.ContainsFunc(codes, func(c *api.Error) bool { return c.Message == response.Message })
}

func containsAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// inBackground runs f on a goroutine of its own, and returns a function that waits for its result.
func inBackground(f func() error) (wait func() error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return func() error { return <-done }
}
