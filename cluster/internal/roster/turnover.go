package roster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// replacementWindow is how long before a replica's death a new one may have been added, and still
	// count as its replacement.
	replacementWindow = time.Hour
	// maxTransitions bounds each list of a diag.Turnover, which travels in every report. A
	// rollout of readers adds all its pods an hour before the old ones are removed.
	maxTransitions = 64
)

// recordAddition updates the turnover for a new server. The server fills the place of a missed
// replica if it can. Otherwise it may yet replace one that stops later. replacedNamesake is true if
// a dead server with the same name was removed to make way for it.
func (l *Leader) recordAddition(m gossip.Member, replacedNamesake bool) {
	l.Peers.UpdateTurnover(func(t *diag.Turnover) {
		if slices.ContainsFunc(t.Added, hasID(m.ID)) {
			return
		}
		i := slices.IndexFunc(t.Missed, func(r diag.Transition) bool { return r.Name == m.Name })
		if i < 0 && !replacedNamesake {
			i = slices.IndexFunc(t.Missed, func(r diag.Transition) bool { return r.Reader == m.Reader })
		}
		if i >= 0 {
			t.Missed = slices.Delete(t.Missed, i, i+1)
			return
		}
		t.Added = appendBounded(t.Added,
			diag.Transition{ID: m.ID, Name: m.Name, Reader: m.Reader, At: time.Now(), Namesake: replacedNamesake})
	})
}

// recordRemoval updates the turnover for a server that has been removed. If the removal was
// automatic, the server is missed unless a newer one has replaced it. If an operator asked for the
// removal, the server is not missed, even if the leader had already removed it.
func (l *Leader) recordRemoval(id string, automatic bool) {
	removed := diag.Transition{
		ID:     id,
		Name:   l.Directory.NameOf(id),
		Reader: l.Directory.IsReader(id),
		At:     time.Now(),
	}
	died := removed.At
	if since := l.Detector.LivenessOf(id).Since; !since.IsZero() {
		died = since
	}
	l.Peers.UpdateTurnover(func(t *diag.Turnover) {
		if i := slices.IndexFunc(t.Missed, hasID(id)); i >= 0 && !automatic {
			t.Missed = slices.Delete(t.Missed, i, i+1)
			return
		}
		newer := slices.IndexFunc(t.Added, hasID(id)) + 1
		i := slices.IndexFunc(t.Added[newer:], func(a diag.Transition) bool {
			return !a.Namesake && a.Reader == removed.Reader && died.Sub(a.At) < replacementWindow
		})
		switch {
		case i >= 0:
			t.Added = slices.Delete(t.Added, newer+i, newer+i+1)
		case automatic:
			t.Missed = appendBounded(slices.DeleteFunc(t.Missed, hasID(id)), removed)
		}
		t.Added = slices.DeleteFunc(t.Added, hasID(id))
	})
}

func hasID(id string) func(diag.Transition) bool {
	return func(t diag.Transition) bool { return t.ID == id }
}

func appendBounded(list []diag.Transition, next diag.Transition) []diag.Transition {
	return append(list[max(0, len(list)+1-maxTransitions):], next)
}

// inheritsVote reports whether a server is a live non-voter that is about to get the vote of a dead
// replica with the same name.
func (l *Leader) inheritsVote(id string) bool {
	server, in := l.Servers.All()[id]
	return in && server.Suffrage == raft.Nonvoter && !l.Directory.IsReader(id) &&
		l.Detector.LivenessOf(id).State == peers.Alive &&
		slices.ContainsFunc(l.Peers.Turnover().Added, func(a diag.Transition) bool {
			return a.ID == id && a.Namesake
		})
}

// seats returns the number of voters that the cluster has once the pending replacements are done.
func (l *Leader) seats() int {
	n := len(l.Servers.Voters())
	for _, id := range l.Servers.OtherServers() {
		if l.inheritsVote(id) {
			n++
		}
	}
	return n
}

// copyTurnover adopts the turnover from the leader's latest report, so that this replica can continue
// it as the next leader. If refresh is true, copyTurnover first requests a new report.
func (l *Leader) copyTurnover(ctx context.Context, leader string, refresh bool) {
	if refresh {
		l.Detector.Probe(ctx, leader)
	}
	// A leader that does not trust this replica sends no report, and so no clock reading.
	if report := l.Detector.About([]string{leader})[leader].Report; report.ClockMS > 0 {
		l.Peers.UpdateTurnover(func(t *diag.Turnover) { *t = report.Turnover })
	}
}
