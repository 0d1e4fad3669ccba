package predecessor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// fakeCluster implements Cluster.
type fakeCluster struct {
	accept func(topic string) error // nil accepts everything

	mu      sync.Mutex
	created map[string]bool // topic/channel
}

func (*fakeCluster) ID() string            { return "own" }
func (*fakeCluster) ReplicaID() string     { return "me" }
func (*fakeCluster) Members() []netip.Addr { return nil }
func (*fakeCluster) LostVoters() []Voter   { return nil }

func (c *fakeCluster) Create(_ context.Context, topic, channel string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.accept != nil {
		if err := c.accept(topic); err != nil {
			return err
		}
	}
	if c.created == nil {
		c.created = make(map[string]bool)
	}
	c.created[topic+"/"+channel] = true
	return nil
}

// copyTest is a copy from an nsqlookupd with 400 topics, which takes a second for each request.
type copyTest struct {
	cluster    fakeCluster
	conditions diag.Conditions
	optional   bool
	down       atomic.Bool
	replace    func()
	done       chan struct{}
}

const testTopics = 400

func (c *copyTest) start(t *testing.T) {
	var topics []string
	for i := range testTopics {
		topics = append(topics, fmt.Sprint("t", i))
	}
	body, err := json.Marshal(map[string][]string{"topics": topics, "channels": {"c"}})
	if err != nil {
		t.Fatal(err)
	}
	reading, stop := context.WithCancelCause(t.Context())
	c.replace = func() { stop(errReplaced) }
	c.done = make(chan struct{})
	copier := &copier{
		essential: !c.optional,
		read: func(_ context.Context, _ string, into any) error {
			if await.Sleep(t.Context(), time.Second); c.down.Load() {
				return errors.New("connection refused")
			}
			return json.Unmarshal(body, into)
		},
		cluster:    &c.cluster,
		log:        discard,
		conditions: &c.conditions,
	}
	go func() {
		defer close(c.done)
		copier.run(t.Context(), reading)
	}()
}

// wantFinding checks that the only finding contains text, or that there is none if text is "".
func (c *copyTest) wantFinding(t *testing.T, text string) {
	t.Helper()
	switch active := c.conditions.Active(); {
	case text == "" && len(active) == 0:
	case text == "" || len(active) != 1 || !strings.Contains(active[0].What, text) || active[0].Do == "":
		t.Errorf("findings %+v, want %q", active, text)
	}
}

func (c *copyTest) wantCopied(t *testing.T, topics int) {
	t.Helper()
	if <-c.done; len(c.cluster.created) != 2*topics {
		t.Errorf("created %d topics and channels, want %d", len(c.cluster.created), 2*topics)
	}
}

func TestCopyOutlastsASlowSourceAndAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c copyTest
		c.start(t)
		time.Sleep(40*time.Second + time.Millisecond)
		c.wantFinding(t, "")
		c.down.Store(true)
		time.Sleep(time.Hour)
		c.wantFinding(t, "312 of 400 topics")
		c.down.Store(false)
		time.Sleep(5 * time.Second)
		c.wantFinding(t, "")
		c.wantCopied(t, testTopics)
	})
}

// Topics that have already been read are copied even if the cluster elects a leader only after the
// nsqlookupd is gone.
func TestCopyWaitsForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c copyTest
		c.cluster.accept = func(string) error {
			if !c.down.Load() {
				return api.ErrNoLeader
			}
			return nil
		}
		c.start(t)
		time.Sleep(5 * time.Minute)
		c.wantFinding(t, "no leader")
		c.down.Store(true)
		c.replace()
		c.wantCopied(t, testTopics)
		c.wantFinding(t, "")
	})
}

func TestIncompleteCopyIsAFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var replaced copyTest
		replaced.start(t)
		time.Sleep(1500 * time.Millisecond)
		replaced.replace()
		replaced.wantCopied(t, parallelReads)
		replaced.wantFinding(t, "replaced before the copy finished")

		later := copyTest{optional: true} // The first replica has made the copy that counts.
		later.start(t)
		time.Sleep(1500 * time.Millisecond)
		later.replace()
		later.wantCopied(t, parallelReads)
		later.wantFinding(t, "")

		var limited copyTest
		limited.cluster.accept = func(topic string) error {
			if topic == "t7" {
				return api.Errorf(api.ErrLimit, "too many")
			}
			return nil
		}
		limited.start(t)
		limited.wantCopied(t, testTopics-1)
		limited.wantFinding(t, "399 of 400 topics")
	})
}
