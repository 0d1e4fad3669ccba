package console

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi"
	"github.com/raftlookupd/raftlookupd/httpapi/console/consoletest"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
)

// unusedMethods supplies the methods of httpapi.Replica that the console never calls. It puts them
// one level deeper than those of the Cluster, which therefore take precedence.
type unusedMethods struct{ httpapi.Replica }

// replica is the first replica of a scripted cluster. It derives its findings as a real one does.
type replica struct {
	*consoletest.Cluster
	unusedMethods
	server *httpapi.Server
	url    string

	mu    sync.Mutex
	fault func(*findings.Facts) // changes the facts of a healthy cluster, if not nil
	// queues is what the nsqds report. If it is nil, every topic delivers.
	queues *api.Queues
}

// newReplica returns a replica that started three days ago, and does not serve yet.
func newReplica(t *testing.T) *replica {
	r := &replica{Cluster: consoletest.New(t, time.Now().AddDate(0, 0, -3))}
	r.Elect("lookup2")
	return r
}

// serve starts the HTTP API. rules may be nil.
func (r *replica) serve(t *testing.T, rules *auth.File) {
	t.Helper()
	l := ports.Listen()
	r.url = "http://" + l.Addr().String()
	r.server = httpapi.New(httpapi.Config{Replica: r, Auth: rules, Queues: r.readQueues})
	go r.server.Serve(l)
	t.Cleanup(r.stop)
}

func (r *replica) stop() { r.server.Close(context.Background()) }

func (r *replica) setFault(fault func(*findings.Facts)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault = fault
}

func (r *replica) setQueues(queues *api.Queues) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queues = queues
}

func (r *replica) readQueues(
	_ context.Context, _ *fsm.State, named []string, _ func(string) bool, _ func(fsm.ProducerInfo) string,
) (iter.Seq[api.TopicQueues], []api.UnansweredNsqd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	queues := cmp.Or(r.queues, &api.Queues{Topics: []api.TopicQueues{delivering(named[0], 1)}})
	return slices.Values(queues.Topics), append([]api.UnansweredNsqd{}, queues.Unanswered...)
}

func (r *replica) ReadFresh(context.Context, consistency.Level, string) (*fsm.State, error) {
	return r.Applied(), nil
}

func (r *replica) ReadyForLookups() (ok bool, reason string) { return true, "" }

func (r *replica) Position() (applied uint64, cluster, leader string, lastContact time.Duration) {
	return r.Applied().Index(), "", "", 0
}

func (r *replica) Status(context.Context) api.Status {
	f := r.healthyFacts()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fault != nil {
		r.fault(&f)
	}
	return findings.Diagnose(f)
}

func (r *replica) healthyFacts() findings.Facts {
	state := r.Applied()
	f := findings.Facts{
		Now:     time.Now(),
		Reports: make(map[string]diag.Report),
		Status: api.Status{
			Name:   "lookup1",
			ID:     "lookup1",
			Role:   api.RoleVoter,
			Leader: "lookup2",
			Ready:  true,
			Registry: api.RegistryStatus{
				Index:     state.Index(),
				Channels:  state.Counts().Channels,
				Producers: state.Counts().Producers,
			},
		},
	}
	for _, name := range consoletest.Replicas {
		f.Reports[name] = diag.Report{UptimeMS: time.Hour.Milliseconds()}
		f.Status.Members = append(f.Status.Members, api.Member{
			Name:         name,
			ID:           name,
			Role:         api.RoleVoter,
			Alive:        true,
			Health:       api.HealthHealthy,
			AppliedIndex: state.Index(),
			CommitMS:     2.5,
			Addresses:    api.Addresses{HTTP: fmt.Sprint(name, ":4161")},
		})
	}
	f.Status.Members[1].Role = api.RoleLeader
	f.Status.Members[1].LedMS = (50 * time.Hour).Milliseconds()
	return f
}

// lose marks a member as unreachable.
func lose(m *api.Member) {
	m.Alive = false
	m.Health = api.HealthGone
	m.GoneMS = 200_000
}

// loseLeader makes the cluster leaderless since the given number of milliseconds.
func loseLeader(f *findings.Facts, ms int64) {
	f.Status.Members[1].Role = api.RoleVoter
	f.Status.Members[1].LedMS = 0
	f.Status.Leader = ""
	f.Status.LeaderlessMS = ms
}

// refresh makes the console poll now, as it does when the user returns to its tab.
func refresh(p *browser.Page) { p.Eval(`document.dispatchEvent(new Event("visibilitychange"))`) }

func wantNoErrors(t *testing.T, p *browser.Page) {
	t.Helper()
	if messages := p.Console(); len(messages) > 0 {
		t.Errorf("the browser reported %q", messages)
	}
}
