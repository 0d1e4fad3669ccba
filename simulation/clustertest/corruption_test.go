package clustertest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// needle is the name of the topic whose stored bytes the tests damage.
const needle = "needle-in-the-log"

// corrupt changes one byte of each copy of the needle in a file that a replica may have open.
func (w *world) corrupt(path string) { w.damage(path, changeNeedle) }

func changeNeedle(content []byte) []byte {
	return bytes.ReplaceAll(content, []byte(needle), []byte("N"+needle[1:]))
}

// breakEncoding gives the data of each entry with the needle a type that MessagePack does not define.
func breakEncoding(content []byte) []byte {
	const field = "\xa4Data"
	parts := bytes.Split(content, []byte(needle)) // The parts share the memory of content.
	for _, before := range parts[:len(parts)-1] {
		if at := bytes.LastIndex(before, []byte(field)); at >= 0 {
			before[at+len(field)] = 0xc1
		}
	}
	return content
}

// zeroPages overwrites each page that holds the needle with zeros.
func zeroPages(content []byte) []byte {
	for page := range slices.Chunk(content, os.Getpagesize()) {
		if bytes.Contains(page, []byte(needle)) {
			clear(page)
		}
	}
	return content
}

func (w *world) damage(path string, change func(content []byte) []byte) {
	content, err := os.ReadFile(path)
	w.Must(err)
	if !bytes.Contains(content, []byte(needle)) {
		w.Fatalf("%s does not contain the topic", path)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	w.Must(err)
	defer f.Close()
	_, err = f.Write(change(content))
	w.Must(err)
}

// corruptEntry commits two entries, pushes them out of the leader's cache, and damages them in the leader's log.
func (w *world) corruptEntry(leader replica) { w.damageEntries(leader, changeNeedle) }

func (w *world) damageEntries(leader replica, change func([]byte) []byte) {
	w.create(leader, needle)
	w.create(leader, needle+"-too")
	for i := range 1030 {
		w.create(leader, fmt.Sprint("t", i))
	}
	w.Settle()
	w.damage(filepath.Join(leader.DataPath(), "raft.db"), change)
}

// awaitDiskWarning waits until the only finding of a replica is the warning about another's corrupt entry.
func (w *world) awaitDiskWarning(r, damaged replica) {
	w.awaitStatusWithin(time.Minute, r, "the damaged disk is named", func(s api.Status) bool {
		return len(s.Findings) == 1 && s.Findings[0].Severity == api.Warning && s.Voting.MayFail == 1 &&
			containsAll(s.Findings[0].What, "the disk on "+damaged.Name(), "corrupt log entry")
	})
}

// In each case a replica needs the entry, and the cluster has no quorum without the leader.
func TestLeaderReplacesACorruptEntry(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		voters int
		damage func([]byte) []byte
	}{
		"a dead voter is replaced":  {3, changeNeedle},
		"two voters grow to three":  {2, changeNeedle},
		"the entry does not decode": {2, breakEncoding},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(test.voters)
				leader := c.AwaitLeader()
				if test.voters == 3 {
					follower(c).Kill()
				}
				w.damageEntries(leader, test.damage)
				joiner := w.AddReplica("new", "-join="+leader.Name())
				w.start(joiner)
				w.awaitVoter(joiner, leader)
				w.create(leader, "later")
				w.awaitDiskWarning(joiner, leader)

				w.restart(leader) // A start fails if any corrupt entry is left.
				w.agree(w.Replicas())
				w.awaitAllWell(cluster(w.Replicas()).Running())
			})
		})
	}
}

// bbolt cannot delete such a page, so the leader works only until it has to compact its log.
func TestLeaderSurvivesAnUnreadablePage(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		leader := c.AwaitLeader()
		follower(c).Kill()
		for i := range 50 { // Keep the damage away from the configurations at the start of the log.
			w.create(leader, fmt.Sprint("before", i))
		}
		w.damageEntries(leader, zeroPages)
		joiner := w.AddReplica("new", "-join="+leader.Name())
		w.start(joiner)
		w.awaitVoter(joiner, leader)
		w.create(leader, "later")
		awaitFinding := func(kind string, text ...string) {
			w.awaitStatusWithin(time.Minute, joiner, kind+" is reported", func(s api.Status) bool {
				return slices.ContainsFunc(s.Findings, func(f api.Finding) bool {
					return f.Kind == kind && f.Where[0] == leader.Name() && containsAll(f.What+f.Do, text...)
				})
			})
		}
		awaitFinding(diag.CorruptEntry)
		awaitFinding(diag.RestartBlocked, "(unreadable log page)", "restart "+leader.Name()+" first")
		if s := w.status(joiner); s.Leader != leader.Name() {
			w.Errorf("the leader is %q; findings %+v", s.Leader, s.Findings)
		}
	})
}

func TestFollowerCatchesUpFromALeaderWithACorruptEntry(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		leader, behind := c.AwaitLeader(), follower(c)
		w.stop(behind)
		w.corruptEntry(leader)
		w.start(behind)
		w.agree(c)
		time.Sleep(time.Minute)
		w.awaitDiskWarning(behind, leader)
	})
}

// Nobody can take over from a sole voter, and its memory holds the only intact copy of the registry.
func TestSoleVoterReplacesACorruptEntry(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.corruptEntry(r)
		joiner := w.startJoining("r2")
		w.awaitLine(r, "corrupt log entry")
		time.Sleep(10 * time.Second)
		w.create(r, "later")
		w.awaitVoter(joiner, r)
		w.restart(r)
		w.agree(w.Replicas())
		topics, err := joiner.Get("/topics")
		w.Must(err)
		if !containsAll(string(topics.Body), needle, "later") {
			w.Errorf("the joiner lacks topics: %.200s", topics.Body)
		}
	})
}

func TestLeaderReplacesACorruptSnapshot(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1")
		r.Instruments.TrailingLogs = 8
		w.start(r)
		w.create(r, needle)
		for i := range 20 {
			w.create(r, fmt.Sprint("t", i))
		}
		time.Sleep(5 * time.Second)
		states, err := filepath.Glob(filepath.Join(r.DataPath(), "snapshots", "*", "state.bin"))
		w.Must(err)
		if len(states) != 1 {
			w.Fatalf("the snapshots are %q", states)
		}
		w.corrupt(states[0])
		w.awaitVoter(w.startJoining("r2"), r)
		w.restart(r)
	})
}
