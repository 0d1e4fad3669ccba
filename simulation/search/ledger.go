package search

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// ledger checks Raft's invariants across all replicas and all their restarts. It is safe for
// concurrent use, because the daemons call it.
type ledger struct {
	assert func(c Check, ok bool, format string, args ...any)

	mu      sync.Mutex
	leaders map[position]string
	ballots map[ballot]string
	// candidacies holds the last entry of each candidate's log. The field named "newest" holds each
	// cluster's most recently applied entry.
	candidacies  map[ballot]raft.Log
	newest       map[string]raft.Log
	entries      map[position]raft.Log
	fingerprints map[position]fsm.Fingerprint
	// commits holds each cluster's entries for the registry, in the order of the log.
	commits map[string][]commit
	// configurations holds the newest committed configuration of each cluster.
	configurations map[string]configuration
}

// position is a term or a log index in one cluster.
type position struct {
	cluster string
	number  uint64
}

// commit tells when an entry was first applied by any replica.
type commit struct {
	index uint64
	at    time.Time
}

// ballot is one replica in one term.
type ballot struct {
	term position
	id   string
}

type configuration struct {
	index uint64
	// servers maps the ID of each server to whether it votes.
	servers   map[string]bool
	appliedAt time.Time
}

func newLedger(assert func(c Check, ok bool, format string, args ...any)) *ledger {
	return &ledger{
		assert:         assert,
		leaders:        make(map[position]string),
		ballots:        make(map[ballot]string),
		candidacies:    make(map[ballot]raft.Log),
		newest:         make(map[string]raft.Log),
		entries:        make(map[position]raft.Log),
		fingerprints:   make(map[position]fsm.Fingerprint),
		commits:        make(map[string][]commit),
		configurations: make(map[string]configuration),
	}
}

// instruments returns the callbacks of the replica with the given name.
func (l *ledger) instruments(name string) cluster.Instruments {
	return cluster.Instruments{
		Voted:    l.voted,
		Elected:  func(cluster string, term uint64, leader string) { l.elected(name, position{cluster, term}, leader) },
		Applying: func(cluster string, entry *raft.Log) { l.applying(name, cluster, entry) },
	}
}

func (l *ledger) voted(cluster, voter string, request *raft.RequestVoteRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	term, candidate := position{cluster, request.Term}, string(request.ID)
	if other, known := l.ballots[ballot{term, voter}]; known {
		l.assert(checkOneVote, other == candidate, "%.8s has voted for %.8s and for %.8s in term %d",
			voter, other, candidate, term.number)
	}
	l.ballots[ballot{term, voter}] = candidate
	l.candidacies[ballot{term, candidate}] = raft.Log{Index: request.LastLogIndex, Term: request.LastLogTerm}
}

func (l *ledger) elected(witness string, term position, leader string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if other, known := l.leaders[term]; known {
		l.assert(checkOneLeader, other == leader, "%s follows %.8s in term %d, in which %.8s leads",
			witness, leader, term.number, other)
	}
	l.leaders[term] = leader
	end, known := l.candidacies[ballot{term, leader}]
	if newest := l.newest[term.cluster]; known && newest.Term < term.number {
		l.assert(checkLeaderLog, end.Index >= newest.Index,
			"%.8s won term %d with a log that ends at %d, but entry %d of term %d is committed",
			leader, term.number, end.Index, newest.Index, newest.Term)
	}
}

func (l *ledger) applying(replica, cluster string, entry *raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := position{cluster, entry.Index}
	if first, known := l.entries[at]; known {
		l.assert(checkOneEntry, first.Term == entry.Term && bytes.Equal(first.Data, entry.Data),
			"%s applies an entry of term %d at index %d, but a different one of term %d was applied there",
			replica, entry.Term, entry.Index, first.Term)
		return
	}
	l.entries[at] = raft.Log{
		Index:      entry.Index,
		Term:       entry.Term,
		Data:       bytes.Clone(entry.Data),
		AppendedAt: entry.AppendedAt,
	}
	if entry.Index > l.newest[cluster].Index {
		l.newest[cluster] = l.entries[at]
		if entry.Type == raft.LogCommand {
			l.commits[cluster] = append(l.commits[cluster], commit{entry.Index, time.Now()})
		}
	}
	if entry.Type == raft.LogConfiguration && entry.Index > l.configurations[cluster].index {
		servers := make(map[string]bool)
		for _, s := range raft.DecodeConfiguration(entry.Data).Servers {
			servers[string(s.ID)] = s.Suffrage == raft.Voter
		}
		l.configurations[cluster] = configuration{index: entry.Index, servers: servers, appliedAt: time.Now()}
	}
}

// appliedAt returns when an entry for the registry was first applied.
func (l *ledger) appliedAt(cluster string, index uint64) (at time.Time, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, known := l.findCommit(cluster, index)
	if !known {
		return time.Time{}, false
	}
	return l.commits[cluster][i].at, true
}

// entriesAfter returns the entries that take a registry from one index to a later one, or nil if the cluster has
// not applied both.
func (l *ledger) entriesAfter(cluster string, from, to uint64) (entries []raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, hasFirst := l.findCommit(cluster, from)
	last, hasLast := l.findCommit(cluster, to)
	for i := first + 1; hasFirst && hasLast && i <= last; i++ {
		entries = append(entries, l.entries[position{cluster, l.commits[cluster][i].index}])
	}
	return entries
}

// committedEntries returns all of a cluster's entries for the registry. AppendedAt is when each was first applied.
func (l *ledger) committedEntries(cluster string) (entries []raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.commits[cluster] {
		entry := l.entries[position{cluster, c.index}]
		entry.AppendedAt = c.at
		entries = append(entries, entry)
	}
	return entries
}

// contradicts reports whether a replica was seen with another registry at the index of a state.
func (l *ledger) contradicts(cluster string, state *fsm.State) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen, known := l.fingerprints[position{cluster, state.Index()}]
	return known && seen != state.Fingerprint()
}

// findCommit returns the position of an entry in l.commits. The caller must hold l.mu.
func (l *ledger) findCommit(cluster string, index uint64) (int, bool) {
	return slices.BinarySearchFunc(l.commits[cluster], index, func(c commit, index uint64) int {
		return cmp.Compare(c.index, index)
	})
}

// lastAppliedBefore returns the newest entry for the registry that any replica had applied before the given time.
func (l *ledger) lastAppliedBefore(cluster string, t time.Time) (last commit, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	commits := l.commits[cluster]
	i, _ := slices.BinarySearchFunc(commits, t, func(c commit, t time.Time) int { return c.at.Compare(t) })
	if i == 0 {
		return commit{}, false
	}
	return commits[i-1], true
}

// firstLeader returns the ID of the replica that has led a cluster in its earliest term.
func (l *ledger) firstLeader(cluster string) (id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var first uint64
	for term, leader := range l.leaders {
		if term.cluster == cluster && (id == "" || term.number < first) {
			id, first = leader, term.number
		}
	}
	return id
}

// committed returns the newest configuration that any replica of a cluster has applied. The result
// has no servers if no configuration has been applied yet, as after a recovery.
func (l *ledger) committed(cluster string) configuration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.configurations[cluster]
}

// compare checks a replica's registry against all other registries that were seen at the same
// index.
func (l *ledger) compare(replica string, state cluster.Inspection) {
	if state.Cluster == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at, got := position{state.Cluster, state.Registry.Index()}, state.Registry.Fingerprint()
	if want, known := l.fingerprints[at]; known || state.Divergences > 0 {
		l.assert(checkFingerprints, got == want && state.Divergences == 0,
			"at index %d, %s has the fingerprint %s and %d divergences, and another has %s",
			at.number, replica, got, state.Divergences, want)
	}
	l.fingerprints[at] = got
}
