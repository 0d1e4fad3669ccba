package clustertest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// needle is the name of the topic whose stored bytes the tests damage.
const needle = "needle-in-the-log"

// corrupt changes one byte of each copy of the needle in a file that a replica may have open.
func (w *world) corrupt(path string) {
	content, err := os.ReadFile(path)
	w.Must(err)
	if !bytes.Contains(content, []byte(needle)) {
		w.Fatalf("%s does not contain the topic", path)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	w.Must(err)
	defer f.Close()
	_, err = f.Write(bytes.ReplaceAll(content, []byte(needle), []byte("N"+needle[1:])))
	w.Must(err)
}

// corruptEntry commits an entry, pushes it out of the leader's cache, and damages it in the leader's log.
func (w *world) corruptEntry(leader replica) {
	w.create(leader, needle)
	for i := range 1030 {
		w.create(leader, fmt.Sprint("t", i))
	}
	w.Settle()
	w.corrupt(filepath.Join(leader.DataPath(), "raft.db"))
}

// catchUpFromCorruptLeader makes a follower depend on an entry that is corrupt in the leader's log alone.
func (w *world) catchUpFromCorruptLeader(flags ...string) (leader, behind replica) {
	c := w.startCluster(3, flags...)
	leader, behind = c.AwaitLeader(), follower(c)
	w.stop(behind)
	w.corruptEntry(leader)
	w.start(behind)
	w.agree(c.Without(leader))
	return leader, behind
}

func TestCorruptEntryIsAFaultOfTheLeadersDisk(t *testing.T) {
	simulate(t, func(w *world) {
		leader, behind := w.catchUpFromCorruptLeader(overlayFlag)
		w.awaitProblem(behind, "the disk on "+leader.Name()+" has failed: corrupt log entry", "empty data path")
		time.Sleep(10 * time.Second)
		if countLines(leader, "the disk works again") > 0 {
			w.Errorf("the fault has ended although the entry is still corrupt")
		}
		w.reset(leader)
		w.awaitAllWell(w.Replicas())
	})
}

func TestCorruptEntryStopsALeaderWithoutTheOverlay(t *testing.T) {
	simulate(t, func(w *world) {
		leader, _ := w.catchUpFromCorruptLeader("-without-quorum=serve")
		w.awaitExit(leader, "cannot read entry", "corrupt log entry")
	})
}

// Nobody can take over from a sole voter, and its memory holds the only intact copy of the registry.
func TestSoleVoterReplacesACorruptEntry(t *testing.T) {
	for _, mode := range []string{"serve", "overlay"} {
		t.Run(mode, func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.startOne("-without-quorum=" + mode)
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
		})
	}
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
