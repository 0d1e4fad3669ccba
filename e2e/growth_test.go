package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// lookupctl runs lookupctl against a replica. It must succeed.
func (r *replica) lookupctl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := r.tryLookupctl(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (r *replica) tryLookupctl(t *testing.T, args ...string) (stdout string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*clusterPatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, programs.lookupctl, append([]string{"--addr", "http://" + r.http}, args...)...)
	cmd.Env = subprocess.Environ()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("lookupctl %s: %w: %s", strings.Join(args, " "), err, errs.String())
	}
	return out.String(), nil
}

// TestGrowth takes a cluster from one replica to three, to five, and back to three with lookupctl, while clients
// register. No consumer may miss a producer, and in the end nothing may be missing.
func TestGrowth(t *testing.T) {
	t.Parallel()
	oursOnly(t)
	var all []*replica
	for i := range 5 {
		args := []string{"-replica-grace", "10s", "-isolation-timeout", "5s"}
		if i > 0 {
			args = append(args, "-bootstrap-expect", "0")
		}
		r := newReplica(t, fmt.Sprintf("r%d", i+1), args...)
		r.launch(t)
		all = append(all, r)
	}
	c := &cluster{replicas: all[:1]}
	c.settle(t)
	var addresses []string
	for _, r := range all[:3] {
		addresses = append(addresses, r.lookupd.tcp)
	}
	w := &clientCluster{cluster: c}
	for i := range 6 {
		w.clients = append(w.clients,
			startClient(t, fmt.Sprintf("nsqd-%d", i), slices.Concat(addresses[:1+i%3], addresses[:1]),
				"kept c", fmt.Sprintf("own-%d", i)))
	}
	w.recovers(t)
	var producers []string
	for _, client := range w.clients {
		producers = append(producers, client.key())
	}
	watched := &clientCluster{cluster: &cluster{replicas: all[:3]}}
	stop := watched.watch(t, "kept", producers...)
	grow := newStorm(t, all[0])
	for n := 1; n < 5; n++ {
		all[n].lookupctl(t, "join", all[0].gossip)
		c.replicas = all[:n+1]
		w.votes(t, n+1)
	}
	for n := 4; n >= 3; n-- {
		all[n].lookupctl(t, "leave")
		all[n].away = true
		c.replicas = all[:n]
		w.votes(t, n)
	}
	grow.stop()
	stop()
	w.recovers(t)
	for _, topic := range grow.created {
		if err := w.everywhere(func(l *lookupd) error { return l.hasTopic(topic) }); err != nil {
			t.Error(err)
		}
	}
	t.Logf("%d topics were created meanwhile", len(grow.created))
	all[4].lookupctl(t, "join", all[1].gossip) // a replica that has left can join again
	all[4].away = false
	c.replicas = []*replica{all[0], all[1], all[2], all[4]}
	w.votes(t, 4)
	w.agree(t)
}

// votes waits until every running replica lists n voters.
func (w *clientCluster) votes(t *testing.T, n int) {
	t.Helper()
	eventually(t, clusterPatience, func() error {
		for _, r := range w.up() {
			s, err := r.status()
			if err != nil {
				return err
			}
			votes := 0
			for _, m := range s.Members {
				if m.Role == voterRole || m.Role == leaderRole {
					votes++
				}
			}
			if votes != n {
				return fmt.Errorf("%s says that %d vote, want %d", r.name, votes, n)
			}
		}
		return nil
	})
}

// hasTopic returns nil when the topic is listed.
func (l *lookupd) hasTopic(topic string) error {
	topics, err := l.topics()
	if err == nil && !slices.Contains(topics, topic) {
		err = fmt.Errorf("%s does not list %s", l.name, topic)
	}
	return err
}

// creating creates topics at one replica, one after another.
type creating struct {
	created []string
	stop    func()
}

func newStorm(t *testing.T, at *replica) *creating {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	s := &creating{}
	s.stop = func() { cancel(); <-done }
	t.Cleanup(s.stop)
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			topic := fmt.Sprintf("grown-%d", i)
			if err := at.post("/topic/create?topic=" + topic); err == nil {
				s.created = append(s.created, topic)
			} else if !errors.Is(err, context.Canceled) {
				t.Logf("create %s: %v", topic, err) // the topic may exist or not
			}
			wait(ctx, 20*time.Millisecond)
		}
	}()
	return s
}
