package intake

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// maxTermJump bounds how far a term may be ahead of this replica's. Each election increases the
	// term by one, so a replica would have to miss an election every second for three years to fall
	// this far behind. Without the bound, a single message could exhaust the terms and make
	// elections impossible.
	maxTermJump = 100_000_000
	// maxFirstTerm is the largest term that a replica with an empty log accepts. The limit is low
	// enough that later increases of up to maxTermJump cannot overflow the term in practice.
	maxFirstTerm = 1 << 62
	// MaxSnapshot bounds the size of a snapshot, in bytes. A registry with a million registrations
	// needs about 2% of that.
	MaxSnapshot = 4 << 30
)

// State is the part of this replica's Raft state that the checks need.
type State interface {
	CurrentTerm() uint64
	LastIndex() uint64
	// LeaderWithID returns the leader of the current term. A candidate has none.
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	GetConfiguration() raft.ConfigurationFuture
	// AppliedIndex returns the index of the last entry that this replica knows to be committed.
	AppliedIndex() uint64
	// TermOf returns the term of an entry in the log, or an error if the log does not have it.
	TermOf(index uint64) (uint64, error)
}

// Check returns an error for a request that no correct replica would send. senderID is the sender's
// ID according to the handshake, or "" if that is unknown.
//
// An entry of a type that only newer releases understand is also rejected, with fsm.ErrTooNew. Once
// stored, such an entry would crash this replica now and on every restart.
func Check(request any, senderID string, s State) error {
	header := request.(raft.WithRPCHeader).GetRPCHeader()
	if senderID == "" {
		senderID = string(header.ID)
	}
	// A server's Raft address is its ID.
	if string(header.ID) != senderID || !bytes.Equal(header.Addr, header.ID) {
		return fmt.Errorf("request claims to be from %q at %q", header.ID, header.Addr)
	}
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		return errors.Join(checkLeader(r.Term, senderID, s), checkEntries(r), checkCommitted(r.Entries, s))
	case *raft.InstallSnapshotRequest:
		return errors.Join(checkLeader(r.Term, senderID, s), checkSnapshot(r))
	case *raft.RequestPreVoteRequest:
		return checkCandidate(r.Term, r.LastLogTerm, s)
	case *raft.RequestVoteRequest:
		if r.LeadershipTransfer && !isVoter(senderID, s) {
			return errors.New("leadership cannot be transferred to a replica that is not a voter")
		}
		return checkCandidate(r.Term, r.LastLogTerm, s)
	case *raft.TimeoutNowRequest:
		if _, leader := s.LeaderWithID(); string(leader) != senderID {
			return errors.New("only the leader may transfer leadership")
		}
	}
	return nil
}

// CheckTerm returns an error for a term that is too far ahead of this replica's.
func CheckTerm(term uint64, s State) error {
	now := s.CurrentTerm()
	if now == 0 && s.LastIndex() == 0 && term <= maxFirstTerm {
		return nil
	}
	if term > now && term-now > maxTermJump {
		return fmt.Errorf(
			"term %d is too far ahead of %d: either the sender is faulty, "+
				"or this replica's data is too old; in that case, stop it, %s and start it again",
			term, now, diag.MoveDataFiles)
	}
	return nil
}

// checkLeader returns an error unless the replica can be the leader of the given term.
func checkLeader(term uint64, id string, s State) error {
	if err := CheckTerm(term, s); err != nil {
		return err
	}
	if term == 0 {
		return errors.New("term 0 has no leader")
	}
	// The library clears the leader before it changes the term. So if the term is the same before
	// and after the leader is read, the leader belongs to that term.
	before := s.CurrentTerm()
	_, leader := s.LeaderWithID()
	if leader != "" && string(leader) != id && term == before && term == s.CurrentTerm() {
		return fmt.Errorf("the leader of term %d is %s", term, leader)
	}
	return nil
}

// checkCandidate returns an error if the election's term is too far ahead, or if the candidate's
// last log entry is not from an earlier term. A candidate that claimed an impossibly recent entry
// would win every election.
func checkCandidate(term, last uint64, s State) error {
	if last >= term {
		return fmt.Errorf("a candidate in term %d has an entry of term %d", term, last)
	}
	return CheckTerm(term, s)
}

func isVoter(id string, s State) bool {
	return slices.ContainsFunc(s.GetConfiguration().Configuration().Servers, func(server raft.Server) bool {
		return string(server.ID) == id && server.Suffrage == raft.Voter
	})
}

// checkEntries returns an error unless the entries are consecutive, have plausible terms and can be
// applied.
func checkEntries(r *raft.AppendEntriesRequest) error {
	last := storage.Entry{Index: r.PrevLogEntry, Term: r.PrevLogTerm}
	for _, entry := range r.Entries {
		switch {
		case entry == nil:
			return fmt.Errorf("nil entry after entry %d", last.Index)
		case entry.Index != last.Index+1:
			return fmt.Errorf("entry %d follows entry %d", entry.Index, last.Index)
		case entry.Term < last.Term || entry.Term > r.Term:
			return fmt.Errorf("entry %d has term %d, which is not between %d and %d",
				entry.Index, entry.Term, last.Term, r.Term)
		}
		if err := checkEntry(entry); err != nil {
			return fmt.Errorf("entry %d: %w", entry.Index, err)
		}
		last = storage.Entry{Index: entry.Index, Term: entry.Term}
	}
	return nil
}

// checkCommitted returns an error if the entries conflict with committed ones. Without this check,
// Raft would truncate entries that have already been applied.
func checkCommitted(entries []*raft.Log, s State) error {
	committed := s.AppliedIndex()
	for _, entry := range entries {
		// The remaining entries are new, which is the common case.
		if entry == nil || entry.Index > committed {
			return nil
		}
		if term, err := s.TermOf(entry.Index); err == nil && term != entry.Term {
			return fmt.Errorf("entry %d of term %d is already committed with term %d", entry.Index, entry.Term, term)
		}
	}
	return nil
}

// checkEntry returns an error unless an entry can be stored and applied.
func checkEntry(entry *raft.Log) error {
	switch entry.Type {
	case raft.LogCommand:
		return fsm.CheckApplicable(entry.Data)
	case raft.LogNoop, raft.LogBarrier, raft.LogConfiguration:
		return storage.CheckEntry(entry)
	}
	return fmt.Errorf("type %d: %w", entry.Type, fsm.ErrTooNew)
}

// checkSnapshot returns an error unless the snapshot's metadata is plausible.
func checkSnapshot(r *raft.InstallSnapshotRequest) error {
	switch {
	case r.SnapshotVersion != raft.SnapshotVersionMax:
		return fmt.Errorf("snapshot of version %d: %w", r.SnapshotVersion, fsm.ErrTooNew)
	case r.Size <= 0 || r.Size > MaxSnapshot:
		return fmt.Errorf("implausible snapshot size of %d bytes", r.Size)
	case r.LastLogTerm > r.Term || r.LastLogIndex == 0 || r.ConfigurationIndex > r.LastLogIndex:
		return fmt.Errorf("implausible snapshot at entry %d of term %d, in term %d, with the configuration of entry %d",
			r.LastLogIndex, r.LastLogTerm, r.Term, r.ConfigurationIndex)
	}
	_, err := storage.DecodeConfiguration(r.Configuration)
	return err
}
