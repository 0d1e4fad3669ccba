package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/health"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// Every replica's status names a peer that has a slow disk or is not ready. A slow disk is also logged by that peer and
// by the leader.
func TestEveryReplicaReportsAnUnhealthyPeer(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		sick := w.follower()
		name := sick.Name()
		w.onLogSync(sick, func() error {
			time.Sleep(health.SlowWrite)
			return nil
		})
		tell := func(what string, is func(s api.Status, m api.Member) bool) {
			t.Helper()
			for _, r := range w.running() {
				eventually.True(t, 2*eventually.Soon, r.Name()+" tells "+what, func() error {
					_ = r.Change(t.Context(), fsm.CreateTopic("writes")) // The slow disk may make this time out.
					s := r.Status(t.Context())
					i := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.Name == name })
					if i < 0 || !is(s, s.Members[i]) {
						return fmt.Errorf("it says %+v", s)
					}
					return nil
				})
			}
		}
		tell("a slow disk", func(s api.Status, m api.Member) bool {
			return m.WriteMS >= health.SlowWrite.Milliseconds() &&
				slices.ContainsFunc(s.Findings, func(f api.Finding) bool {
					return f.Kind == diag.SlowDisk && slices.Equal(f.Where, []string{name}) && !f.Since.IsZero()
				})
		})
		w.awaitLine(w.daemon(sick).Log, "the disk on "+name+" is slow")
		eventually.True(t, eventually.Soon, "the log of the leader has it", func() error {
			for _, r := range w.running() {
				if r.Term().Own && strings.Contains(w.daemon(r).Log(), "the disk on "+name+" is slow") {
					return nil
				}
			}
			return errors.New("it lacks it")
		})
		sick.SetDiverged()
		tell("that it is not ready", func(_ api.Status, m api.Member) bool {
			return m.Health == "its registry differs from the leader's" && m.CannotLead == string(m.Health)
		})
	})
}
