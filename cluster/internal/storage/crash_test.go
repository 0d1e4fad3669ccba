package storage_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/recovery"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// recordCrashImages takes a replica through every kind of write that Raft makes, and returns an image of the data path
// after each. The writes are a bootstrap, appends, votes, a truncation, its own snapshots and installed ones.
func recordCrashImages(t *testing.T, trailing uint64, released bool) []image {
	final, thirteen, sixtyFour := crashBranches(t)
	dir := crashPath(t)
	c := &camera{t: t, dir: dir}
	n := startCrashNode(t, dir, trailing, c, released)
	defer n.close()
	taken := func(response raft.AppendEntriesResponse) {
		t.Helper()
		if !response.Success {
			t.Fatal("entries were refused")
		}
	}
	snapshot := func() {
		t.Helper()
		if err := n.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
	}
	taken(n.append(final, 2, 1, 9, 0))
	taken(n.append(final, 2, 10, 12, 12))
	vote := raft.RequestVoteRequest{
		RPCHeader:          plainraft.HeaderOf("third"),
		Term:               3,
		LastLogIndex:       12,
		LastLogTerm:        2,
		LeadershipTransfer: true,
	}
	var granted raft.RequestVoteResponse
	if err := n.s.RequestVote(n.ID, n.Address, &vote, &granted); err != nil || !granted.Granted {
		t.Fatalf("no vote: %+v, error %v", granted, err)
	}
	n.camera.tell(func(now *image) { now.voted = 3 })
	taken(n.append(thirteen, 3, 13, 16, 12))
	taken(n.append(final, 4, 13, 16, 16)) // This truncates the log.
	snapshot()
	n.install(final, 4, 40)
	taken(n.append(final, 4, 41, 44, 44))
	snapshot()
	n.install(final, 5, 60) // The third snapshot makes the store delete the first.
	taken(n.append(final, 5, 61, 63, 63))
	taken(n.append(sixtyFour, 5, 64, 72, 63))
	n.install(final, 6, 66) // This conflicts with the end of the log.
	if response := n.append(final, 6, 67, 70, 70); response.Success == released {
		t.Fatalf("after the tail of a deposed leader: %+v", response)
	} else if released {
		return c.images
	}
	snapshot()
	taken(n.append(final, 6, 71, 72, 72))
	return c.images
}

// liveAsNewcomer is like recordCrashImages, for a replica whose first entries come as a snapshot.
func liveAsNewcomer(t *testing.T) []image {
	final, _, _ := crashBranches(t)
	dir := crashPath(t)
	c := &camera{t: t, dir: dir}
	n := startCrashNode(t, dir, trailingLogs, c, false)
	defer n.close()
	n.install(final, 4, 40)
	if response := n.append(final, 4, 41, 44, 44); !response.Success {
		t.Error("entries were refused")
	}
	return c.images
}

func TestStartAfterACrashOfANewcomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for n, i := range liveAsNewcomer(t) {
			i.start(t, n, new(int))
		}
	})
}

// After a crash at any write, a replica starts, still has what it acknowledged, can be recovered, and can catch up from
// entries or from a snapshot.
func TestStartAfterACrashAtEachWrite(t *testing.T) {
	for _, trailing := range []uint64{3, trailingLogs} {
		for _, released := range []bool{false, true} {
			if released && trailing < trailingLogs {
				continue // That release always kept the default number.
			}
			runInBubble(t, fmt.Sprintf("trailing %d, as released %v", trailing, released), func(t *testing.T) {
				holes := 0
				for n, i := range recordCrashImages(t, trailing, released) {
					i.start(t, n, &holes)
					if t.Failed() {
						return
					}
				}
				if released && trailing == trailingLogs && holes == 0 {
					t.Error("no image had a hole")
				}
				if !released && holes > 0 {
					t.Errorf("%d images had a hole", holes)
				}
			})
		}
	}
}

// start starts the n-th image as a replica does. Each image is led by one of three leaders, and
// every third is recovered too.
func (i *image) start(t *testing.T, n int, holes *int) {
	final, thirteen, sixtyFour := crashBranches(t)
	defer func() {
		if t.Failed() {
			t.Logf("it is the image %s", i.what)
		}
	}()
	before := i.found(t)
	if before.Gap() > 0 {
		*holes++
	}
	i.keeps(t, before)
	if !before.Empty() && n/3%3 == 0 {
		i.recover(t, final, thirteen, sixtyFour)
	}
	for _, begins := range []uint64{1, 78, 67}[n%3 : n%3+1] { // This is where the leader's log begins.
		dir := trees.Copy(t, i.dir)
		n := startCrashNode(t, dir, 3, nil, false)
		if err := n.lead(final, 9, begins); err != nil {
			t.Errorf("led by one whose log begins at %d: %v", begins, err)
		}
		if got, want := n.registry.State().Fingerprint(), final.states[80].Fingerprint(); got != want {
			t.Errorf("led by one whose log begins at %d: the registry differs", begins)
		}
		n.close()
		after := image{dir: dir, acked: storage.Entry{Index: 80, Term: 6}}
		state := after.found(t)
		if after.keeps(t, state); state.Gap() != 0 || state.Obsolete() != 0 {
			t.Errorf("led by one whose log begins at %d it has %+v", begins, state)
		}
	}
}

// recover makes a cluster from the image. Its registry must be one of the states in branches.
func (i *image) recover(t *testing.T, branches ...*branch) {
	dir := trees.Copy(t, i.dir)
	var stats *recovery.Survivor
	for _, dry := range []bool{true, false, true} { // The last dry run shows the result.
		s, err := recovery.Recover(dir, dry, discard)
		if err != nil {
			t.Fatalf("recover, dry %v: %v", dry, err)
		}
		at, known := storage.Entry{Index: s.LastIndex, Term: s.LastTerm}, false
		for _, b := range branches {
			known = known || b.has(at) && s.Registry.Fingerprint == b.states[at.Index].Fingerprint().String()
		}
		if !known {
			t.Errorf("recover, dry %v: at %+v the registry is none that ever was", dry, at)
		}
		if stats != nil && (s.LastIndex != stats.LastIndex || s.LastTerm != stats.LastTerm) {
			t.Errorf("recover, dry %v: it ends at %+v, said %+v", dry, at, stats)
		}
		stats = s
	}
	if len(stats.Servers) != 1 || stats.Servers[0].ID != stats.ID {
		t.Errorf("after recovering its cluster is %+v", stats.Servers)
	}
	if found := (&image{dir: dir}).found(t); len(found.Spans) > 0 || found.Snapshot.Index != stats.LastIndex {
		t.Errorf("recovering has left %+v", found)
	}
}

// found returns the state of the image's log, as a starting replica would read it.
func (i *image) found(t *testing.T) storage.LogState {
	t.Helper()
	s, closeStores := storesOf(t, i.dir)
	defer closeStores()
	if term, err := s.Stable.GetUint64([]byte("LastVoteTerm")); i.voted > 0 && (err != nil || term < i.voted) {
		t.Errorf("its last vote is of term %d, error %v; it has voted in %d", term, err, i.voted)
	}
	return s.Found
}

// keeps checks that the acknowledged entries survive the removal of obsolete entries.
func (i *image) keeps(t *testing.T, s storage.LogState) {
	t.Helper()
	for _, p := range s.Spans {
		if p.Last > s.Obsolete() && p.First <= i.acked.Index && i.acked.Index <= p.Last && p.Term == i.acked.Term {
			return
		}
	}
	if s.Snapshot.Index < i.acked.Index {
		t.Errorf("%+v was acknowledged, it has %+v", i.acked, s)
	}
}

// If a write fails after a truncation, the library still counts the removed entries and makes no progress.
// TruncationWatch shuts the replica down, and it works after a restart.
func TestWriteFailsAfterATruncation(t *testing.T) {
	final, thirteen, _ := crashBranches(t)
	for name, c := range map[string]struct {
		passes int  // writes before the one that fails: the deletion, the entries
		lands  bool // whether the failed write still reaches the disk
	}{
		"the entries":                 {passes: 1},
		"the entries, which land":     {passes: 1, lands: true},
		"the deletion, which happens": {lands: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			dir := crashPath(t)
			var ended error
			fault := &plainraft.FaultLog{}
			n := startCrashNodeOn(t, dir, crashOptions{
				trailing: trailingLogs,
				wrap: func(log raft.LogStore) raft.LogStore {
					fault.LogStore = log
					return &storage.TruncationWatch{LogStore: fault, Dir: dir, Failed: func(err error) { ended = err }}
				},
			})
			n.append(final, 2, 1, 12, 12)
			n.append(thirteen, 3, 13, 16, 12)
			writes := 0
			fault.SetFault(func(write func() error) error {
				if writes++; writes <= c.passes {
					return write()
				}
				if c.lands {
					return errors.Join(write(), plainraft.ErrInjected)
				}
				return plainraft.ErrInjected
			})
			if n.append(final, 4, 13, 14, 12).Success {
				t.Error("the entries were taken")
			}
			fault.SetFault(nil)
			if ended == nil || !strings.Contains(ended.Error(), dir) ||
				!strings.Contains(ended.Error(), "free up space") {
				t.Errorf("it ended with %v", ended)
			}
			n.close()
			n = startCrashNode(t, dir, trailingLogs, nil, false)
			defer n.close()
			if err := n.lead(final, 6, 1); err != nil {
				t.Errorf("after a start: %v", err)
			}
		})
	}
}
