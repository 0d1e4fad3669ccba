package membership

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A replica announces that it is leaving before it is removed, so that no leader adds it again. A
// leader first transfers leadership, unless the request would be rejected. After a failure, the
// replica stays a member.
func TestLeave(t *testing.T) {
	errNo := errors.New("no")
	both := func() []raft.ServerID { return []raft.ServerID{own, "z"} }
	for name, c := range map[string]struct {
		voters      []raft.ServerID
		leads       bool
		leaderless  bool
		emptyLog    bool
		disk        error
		check       error
		left, force bool
		transfer    error
		removal     error
		did         string
		err         string // "" if it leaves
	}{
		"a follower":           {voters: both(), did: "remove false"},
		"the leader":           {voters: both(), leads: true, did: "check false, transfer, remove false"},
		"the leader, by force": {voters: both(), leads: true, force: true, did: "check true, transfer, remove true"},
		"too few would remain": {voters: both(), leads: true, check: errNo, did: "check false", err: "no"},
		"the same, by force":   {voters: both(), leads: true, check: errNo, force: true, did: "check true", err: "no"},
		"the leader refuses":   {voters: both(), removal: errNo, did: "remove false", err: "no"},
		"no other can lead": {
			voters:   both(),
			leads:    true,
			transfer: errNo,
			did:      "check false, transfer",
			err:      "no",
		},
		"removed already": {voters: []raft.ServerID{"y", "z"}, did: "remove false"},
		"removed, and cut off": {
			voters:     []raft.ServerID{"y", "z"},
			leaderless: true,
			removal:    errNo,
			did:        "remove false",
			err:        "no",
		},
		"an empty log":          {emptyLog: true, did: "remove false"},
		"an empty log, cut off": {emptyLog: true, leaderless: true, removal: errNo, did: "remove false", err: "no"},
		"the only voter":        {voters: []raft.ServerID{own}, err: "is the only voter"},
		"a full disk":           {voters: both(), disk: storage.ErrDiskFull, err: api.ErrDiskFull.Error()},
		"leaving already":       {voters: []raft.ServerID{own, "z"}, left: true, err: "is already leaving"},

		"the only voter, by force": {voters: []raft.ServerID{own}, force: true, err: "is the only voter"},
		"a full disk, by force":    {voters: both(), force: true, disk: storage.ErrDiskFull, err: "disk"},
		"no leader, by force": {
			voters:  both(),
			force:   true,
			removal: api.ErrNoLeader,
			did:     "remove true",
			err:     api.ErrNoLeader.Error(),
		},
		"an unknown outcome": {
			voters:  both(),
			removal: api.ErrNotCommitted,
			did:     "remove false",
			err:     api.ErrNotCommitted.Error(),
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t, nil, c.voters...)
			if c.emptyLog {
				if err := r.BecomeMember("mine", storage.Admitted); err != nil {
					t.Fatal(err)
				}
			}
			switch {
			case c.leads:
				r.leader = r.Data.ID
			case !c.leaderless:
				r.leader = "z"
			}
			r.Space.Note(c.disk)
			r.check = c.check
			r.transfer = c.transfer
			r.Left.Store(c.left)
			number, err := r.Journal.Append(fsm.OpenReplica("r1"), nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Journal.Ack(number)
			time.AfterFunc(10*time.Millisecond, func() { r.Journal.Observe(number, func(uint64) error { return nil }) })
			r.removal = func() error {
				r.awaitOwn(t, "it leaves", func(m gossip.Meta) bool { return m.Left })
				if r.Journal.Applied.Load() < number {
					t.Error("an acknowledged change was not applied")
				}
				return c.removal
			}
			err = r.Leave(t.Context(), r.fakes, c.force)
			if did := r.done(); (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) ||
				did != c.did {
				t.Errorf("error %v, want %q; did %q, want %q", err, c.err, did, c.did)
			}
			if leaves := c.err == ""; r.restarts() != leaves || r.HasLeft() != (leaves || c.left) ||
				(r.Data.Identity().Phase == storage.Leaving) != leaves {
				t.Errorf("restarts = %v, left = %v, identity %+v", r.restarts(), r.HasLeft(), r.Data.Identity())
			}
			r.awaitOwn(t, "it stays", func(m gossip.Meta) bool { return m.Left == r.HasLeft() || c.did == "" })
		})
	}
}

// A replica saves the addresses of the other servers, so that it finds them after a restart. It
// stops doing so once it has left.
func TestRememberPeers(t *testing.T) {
	r := newReplica(t, nil, own, "y", "z")
	r.sees(gossip.Meta{ID: "z"})
	r.RememberPeers()
	r.sees(gossip.Meta{ID: "y"})
	r.sees(gossip.Meta{ID: "stranger"})
	r.RememberPeers()
	restarted := New(r.Config)
	restarted.Members = gossip.NewMembers() // Gossip has not found the others yet.
	restarted.RememberPeers()
	if is := r.Data.Identity(); !slices.Equal(is.Peers, []string{"y:4163", "z:4163"}) {
		t.Errorf("%v", is.Peers)
	}
	file := r.Data.Path(storage.IdentityFile)
	before, err := os.Stat(file)
	r.RememberPeers()
	if after, failed := os.Stat(file); err != nil || failed != nil || !os.SameFile(before, after) {
		t.Errorf("written again without a change: %v, %v", err, failed)
	}
	if err := r.RestartBlank([]string{"10.0.0.9:4163"}); err != nil || r.HasLeft() {
		t.Errorf("error %v; HasLeft = %v after being told to join, want false", err, r.HasLeft())
	}
	r.RememberPeers()
	if is := r.Data.Identity(); len(is.Peers) > 0 || !slices.Equal(is.GivenAddrs, []string{"10.0.0.9:4163"}) {
		t.Errorf("after leaving, the stored addresses are %v and %v", is.Peers, is.GivenAddrs)
	}
}

// A write can fail after it has replaced the identity. The next start then discards the data, so the
// replica must not carry on as a member.
func TestRestartAfterAWriteThatFailedLate(t *testing.T) {
	r := newReplica(t, nil, own)
	stored := r.Data.Identity()
	stored.Phase = storage.Leaving
	if err := r.Data.WriteJSON(storage.IdentityFile, stored); err != nil {
		t.Fatal(err)
	}
	r.cannotWrite(t, storage.IdentityFile)
	if err := r.RestartBlank(nil); err != nil || !r.restarts() {
		t.Errorf("error %v, restarts = %v", err, r.restarts())
	}
}
