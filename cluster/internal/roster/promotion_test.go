package roster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// A server may be removed between the decision to promote it and the promotion.
func TestPromotionOfARemovedServer(t *testing.T) {
	l := leads(t)
	if err := l.promote(t.Context(), "gone"); !errors.Is(err, errNotNonvoter) || len(l.Servers.All()) != 1 {
		t.Errorf("error %v, servers %v", err, l.Servers.All())
	}
}

func (l *leading) restartsAsReader(id string) {
	l.Peers.Update(id, func(known *peers.Record) { known.Reader = true })
}

func TestWhoIsPromoted(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*leading)
		want   bool
	}{
		"healthy":         {func(*leading) {}, true},
		"a reader":        {func(l *leading) { l.restartsAsReader("new") }, false},
		"silent":          {func(l *leading) { l.Cuts("new") }, false},
		"never caught up": {func(l *leading) { l.Others["new"].Stats.LastContactMS = -1 }, false},
		"stale":           {func(l *leading) { l.Others["new"].Stats.LastContactMS = 1001 }, false},
		"a full disk":     {func(l *leading) { l.Others["new"].Stats.Report.Fault = diag.DiskFull }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				l.addsNonvoter(t, "new")
				c.change(l)
				leadertest.During(t, l.assignVotes, func() {
					time.Sleep(stableRounds*promotionPeriod - time.Millisecond)
					early := l.Servers.Voters()["new"]
					time.Sleep(promotionPeriod)
					if votes := l.Servers.Voters()["new"]; early || votes != c.want {
						t.Errorf("votes: %v, before it was stable: %v", votes, early)
					}
				})
			})
		})
	}
}

// cancelOnWrite is a log destination that cancels a context at the first line.
type cancelOnWrite context.CancelFunc

func (cancel cancelOnWrite) Write(line []byte) (int, error) {
	cancel()
	return len(line), nil
}

// A round of promotions and demotions stops as soon as the duty is canceled.
func TestNoVoteChangesAfterTheDutyEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.addsNonvoter(t, "a")
		l.addsNonvoter(t, "b")
		time.AfterFunc(stableRounds*promotionPeriod-1, func() { l.restartsAsReader("z") })
		ctx, cancel := context.WithCancel(t.Context())
		l.Log = slog.New(slog.NewTextHandler(cancelOnWrite(cancel), nil))
		l.assignVotes(ctx)
		if voters := fmt.Sprint(slices.Sorted(slices.Values(l.Servers.OtherVoters()))); voters != "[a y z]" {
			t.Errorf("the other voters are %s, want one promotion only", voters)
		}
	})
}

func TestVoterRestartedAsAReaderIsDemoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.restartsAsReader("z")
		leadertest.During(t, l.assignVotes, func() { time.Sleep(2 * promotionPeriod) })
		if role := l.Directory.Role("z"); role != api.RoleReader {
			t.Errorf("the role is %s", role)
		}
	})
}

func TestLeaderHandsOverInsteadOfDemotingItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y")
		if err := l.demote(t.Context(), "me"); err != nil || l.Terms.Term().Leader != "y" || !l.Servers.Voters()["me"] {
			t.Errorf("error %v, leader %q, voters %v", err, l.Terms.Term().Leader, l.Servers.Voters())
		}
	})
}

// A voter that responds but cannot store an entry would leave the smaller cluster unable to commit.
func TestVoterWithAFullDiskDoesNotCountTowardAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.Others["y"].Stats.Report.Fault = diag.DiskFull
		err := l.RemoveReplica(t.Context(), Request{ID: "z", Leaving: true})
		if !errors.Is(err, api.ErrRejected) {
			t.Errorf("error %v, voters %v", err, l.Servers.Voters())
		}
	})
}

// A change of votes is checked against the voters that respond at that moment.
func TestVoteChangesKeepTheQuorum(t *testing.T) {
	promote, demote := (*Leader).promote, (*Leader).demote
	for name, c := range map[string]struct {
		off    string // off lists the replicas that do not respond.
		change func(*Leader, context.Context, string) error
		id     string
		ok     bool
	}{
		"promote":                          {"", promote, "new", true},
		"promote one that is off":          {"new", promote, "new", false},
		"promote, and another is off":      {"z", promote, "new", true},
		"promote, and two others are off":  {"y z", promote, "new", false},
		"demote":                           {"", demote, "z", true},
		"demote, and too few would remain": {"y", demote, "z", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				l.Newcomer(t, "new")
				l.AddNonvoter(t, "new")
				for id := range strings.FieldsSeq(c.off) {
					delete(l.Others, id)
				}
				before := l.Servers.Voters()[c.id]
				if err := c.change(l.Leader, t.Context(), c.id); (err == nil) != c.ok ||
					(l.Servers.Voters()[c.id] != before) != c.ok {
					t.Errorf("error %v, voters %v", err, l.Servers.Voters())
				}
			})
		})
	}
}

func TestNewReplicaIsPromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		for _, duty := range l.Duties() {
			go duty(t.Context())
		}
		l.Newcomer(t, "new")
		time.Sleep(10 * time.Second)
		if !l.Servers.Voters()["new"] {
			t.Errorf("servers %v", l.Servers.All())
		}
	})
}

// stalledLeader is a sink for Raft's metrics. It holds a leader up just after the leader has handed an
// entry to its replicators. In a synctest bubble, the followers then always respond first.
type stalledLeader struct{ metrics.BlackholeSink }

func (*stalledLeader) AddSampleWithLabels(key []string, _ float32, _ []metrics.Label) {
	if slices.Contains(key, "dispatchLog") {
		time.Sleep(time.Millisecond)
	}
}

// The new voter is needed for the quorum, and acknowledges its promotion before Raft has begun to count it.
// The sink is global, so this test must not run in parallel with others.
func TestPromotionThatIsAcknowledgedEarly(t *testing.T) {
	if _, err := metrics.NewGlobal(&metrics.Config{FilterDefault: true}, new(stalledLeader)); err != nil {
		t.Fatal(err)
	}
	defer metrics.NewGlobal(new(metrics.Config), new(metrics.BlackholeSink))
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y")
		l.Newcomer(t, "new")
		if err := l.Raft.AddNonvoter("new", "new", 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		l.Cluster.Raft.Disconnect(l.Others["y"].Server)
		if err := l.promote(t.Context(), "new"); err != nil {
			t.Error(err)
		}
	})
}
