package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// termsAhead is how far the ceiling is above the term when it is set.
const termsAhead = 1024

// VoteStore keeps the current term and the last vote in VotesFile. A vote costs one write and one
// sync, because each of them delays an election.
//
// hashicorp/raft writes the term, the term of the vote and the candidate one after another.
// VoteStore keeps the first two in memory and writes all three with the candidate. So no crash
// combines the new term with the old candidate (issue 661 of the library, see
// TestPlainVoteGoesToAStaleCandidate in package librarybugs). A term without a vote is written only
// by SaveTerm. DESIGN.md explains why that is safe.
//
// LogFile has a term too, the ceiling. It is greater than each term in VotesFile. If that file is
// missing, damaged or older than LogFile, the ceiling becomes the current term: this replica has
// voted in no term from there on. So an older program, which knows only LogFile, may also run on
// this data path at any time. A stop replaces the ceiling by the term, see Retire.
type VoteStore struct {
	data  *DataPath
	below raft.StableStore     // LogFile, with the ceiling and with the votes of older programs
	sync  func(*os.File) error // host.SyncData, which tests replace

	writing  await.Mutex // held during a write, and guards the next two
	file     *os.File    // nil until the first write
	sequence uint64      // of the newest record on disk, 0 unless the file is there and valid

	mu      sync.Mutex    // guards what follows
	now     ballot        // what Raft has stored
	saved   uint64        // term of the newest record on disk
	next    uint64        // term of the vote whose candidate comes next, 0 for none
	failed  uint64        // term of the newest vote that could not be written
	settled chan struct{} // closed when a vote was written, or could not be
}

// The keys that hashicorp/raft uses (raft.go).
var (
	voteTermKey      = []byte("LastVoteTerm")
	voteCandidateKey = []byte("LastVoteCand")
)

// termKey is the key of the current term. The name is hashicorp/raft's (raft.go).
const termKey = "CurrentTerm"

// voteKey is where programs that write votes to LogFile keep theirs: the term as 8 bytes, big
// endian, then the candidate.
var voteKey = []byte("LastVote")

// openVotes reads the term and the last vote of a data path, and writes nothing. below is its
// LogFile, and log what was found there.
func openVotes(d *DataPath, below raft.StableStore, log LogState) (*VoteStore, error) {
	v := &VoteStore{data: d, below: below, sync: d.Host.SyncData, settled: make(chan struct{})}
	older, err := readOlderBallot(below)
	if err != nil {
		return nil, err
	}
	raw, err := os.ReadFile(d.Path(VotesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, DataError(d.Dir, "cannot read %s: %w: %s", VotesFile, err, CheckDisk)
	}
	b, sequence, damaged := newestBallot(raw)
	switch v.now = older; {
	case err != nil || older.votedIn > b.votedIn: // an older program has voted last
	case damaged != nil: // the vote that is lost was in a term below the ceiling
		v.now.votedIn, v.now.candidate = max(older.ceiling, 1)-1, ""
	case b.ceiling == older.ceiling:
		v.now, v.sequence = b, sequence
		v.saved = b.term
		v.now.term = max(b.term, log.newestTerm())
	case b.votedIn <= older.term:
		// LogFile has the term, but only VotesFile protects the vote with a checksum. A vote in a later
		// term belongs to a cluster that an older program has left, without deleting VotesFile.
		v.now.votedIn = b.votedIn
		v.now.candidate = b.candidate
	}
	if d.current.Phase != Member && log.Empty() && v.now.votedIn == 0 {
		v.saved = 0
		v.now.term = 0 // a crash may have ended a bootstrap before the first entry, and with a term there is no other
	}
	return v, nil
}

// readOlderBallot returns the term and the last vote in LogFile.
func readOlderBallot(below raft.StableStore) (b ballot, err error) {
	b.term, err = below.GetUint64([]byte(termKey))
	if err != nil && !isNotFound(err) {
		return b, fmt.Errorf("read the term: %w", err)
	}
	b.ceiling = b.term
	raw, err := below.Get(voteKey)
	switch {
	case isNotFound(err):
		return b, nil
	case err != nil:
		return b, fmt.Errorf("read the last vote: %w", err)
	case len(raw) < 8:
		return b, fmt.Errorf("read the last vote: %d bytes", len(raw))
	}
	b.votedIn, b.candidate = binary.BigEndian.Uint64(raw), string(raw[8:])
	return b, nil
}

// isNotFound reports whether a store has nothing under a key. The library too compares the text,
// which both of its stores use.
func isNotFound(err error) bool {
	return err != nil && err.Error() == raftboltdb.ErrKeyNotFound.Error()
}

// GetUint64 implements raft.StableStore.
func (v *VoteStore) GetUint64(key []byte) (uint64, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case termKey:
		return v.now.term, nil
	case string(voteTermKey):
		return v.now.votedIn, nil
	}
	return 0, fmt.Errorf("read %q: %w", key, errKey)
}

// errKey means that the library uses a key that VoteStore does not know.
var errKey = errors.New("it is no part of a vote")

// Get implements raft.StableStore. It returns nil if this replica has never voted.
func (v *VoteStore) Get(key []byte) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if string(key) != string(voteCandidateKey) {
		return nil, fmt.Errorf("read %q: %w", key, errKey)
	}
	if v.now.votedIn == 0 {
		return nil, nil
	}
	return []byte(v.now.candidate), nil
}

// SetUint64 implements raft.StableStore. It writes nothing: see VoteStore.
func (v *VoteStore) SetUint64(key []byte, n uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case termKey:
		v.now.term = n
	case string(voteTermKey):
		v.next = n
	default:
		return fmt.Errorf("write %q: %w", key, errKey)
	}
	return nil
}

// Set implements raft.StableStore. It writes the term, and the vote whose candidate is given.
func (v *VoteStore) Set(key, value []byte) error {
	if string(key) != string(voteCandidateKey) {
		return fmt.Errorf("write %q: %w", key, errKey)
	}
	v.mu.Lock()
	term := v.next
	v.next = 0
	v.mu.Unlock()
	if term == 0 {
		return errors.New("store vote: the candidate came without a term")
	}
	err := v.write(func(b *ballot) { b.votedIn, b.candidate = term, string(value) })
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		v.failed = term
	}
	close(v.settled)
	v.settled = make(chan struct{})
	return err
}

// Prepare makes VotesFile if it is missing, damaged or older than LogFile, so that the first vote
// need not. It must run before Raft.
func (v *VoteStore) Prepare() error {
	if v.sequence > 0 {
		return nil
	}
	return v.write(func(*ballot) {})
}

// cover raises the ceiling above a term that LogFile or a snapshot is about to have. That is rarely necessary.
func (v *VoteStore) cover(term uint64) error {
	v.mu.Lock()
	covered := term < v.now.ceiling
	v.mu.Unlock()
	if covered {
		return nil
	}
	return v.write(func(b *ballot) { b.term = max(b.term, term) })
}

// SaveTerm ensures that this replica does not restart in an older term than the given one. It
// writes at most once per term, and not at all if the replica has voted in that term.
func (v *VoteStore) SaveTerm(term uint64) error {
	if v == nil {
		return nil
	}
	v.mu.Lock()
	saved := term <= v.saved
	v.mu.Unlock()
	if saved {
		return nil
	}
	return v.write(func(b *ballot) { b.term = max(b.term, term) })
}

// errNoVote means that a candidate could not write its own vote.
var errNoVote = errors.New("not sent: this replica could not store its own vote")

// AwaitVote blocks until this replica has voted in a term, or in a later one, and the vote is on
// disk. A candidate asks for the votes of others only then. It returns an error if the vote could
// not be written, or if ended is closed before.
func (v *VoteStore) AwaitVote(term uint64, ended <-chan struct{}) error {
	if v == nil {
		return nil
	}
	for {
		v.mu.Lock()
		voted, failed, settled := v.now.votedIn, v.failed, v.settled
		v.mu.Unlock()
		switch {
		case voted >= term:
			return nil
		case failed >= term:
			return errNoVote
		}
		select {
		case <-settled:
		case <-ended:
			return raft.ErrTransportShutdown
		}
	}
}

// write changes the vote, and writes it together with the current term.
func (v *VoteStore) write(change func(*ballot)) error {
	v.writing.Lock()
	defer v.writing.Unlock()
	v.mu.Lock()
	next := v.now
	next.term = max(next.term, v.saved) // SaveTerm may be ahead of Raft.
	v.mu.Unlock()
	change(&next)
	if next.term >= next.ceiling {
		next.ceiling = next.term + termsAhead
		if err := v.below.SetUint64([]byte(termKey), next.ceiling); err != nil {
			return fmt.Errorf("write the ceiling of the term: %w", err)
		}
	}
	if err := v.save(next); err != nil {
		return fmt.Errorf("write %s: %w", VotesFile, err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.saved = next.term
	next.term = v.now.term // Raft may have changed it meanwhile
	v.now = next
	return nil
}

// save writes a record in place of the older one. Without a valid file it makes a new one.
func (v *VoteStore) save(b ballot) error {
	sequence := v.sequence + 1
	record, err := b.encode(sequence)
	if err != nil {
		return err
	}
	slot := append(record, make([]byte, slotSize-len(record))...)
	if v.sequence == 0 {
		if err := v.data.Replace(VotesFile, append(slot, slot...)); err != nil {
			return err
		}
		v.sequence = sequence
		return nil
	}
	if v.file == nil {
		if v.file, err = os.OpenFile(v.data.Path(VotesFile), os.O_RDWR, 0); err != nil {
			return err
		}
	}
	if _, err := v.file.WriteAt(slot, int64(sequence%2)*slotSize); err != nil {
		return err
	}
	if err := v.sync(v.file); err != nil {
		return err
	}
	v.sequence = sequence
	return nil
}

// Retire writes the vote and the term to LogFile in place of the ceiling. So an older program goes
// on in the same term, and causes no election. Raft must not use v afterwards.
func (v *VoteStore) Retire() error {
	v.writing.Lock()
	defer v.writing.Unlock()
	v.mu.Lock()
	last := v.now
	v.mu.Unlock()
	if last.ceiling == 0 {
		return nil
	}
	if last.votedIn > 0 { // before the term, from which on the vote counts
		if err := v.below.Set(voteKey,
			append(binary.BigEndian.AppendUint64(nil, last.votedIn), last.candidate...)); err != nil {
			return fmt.Errorf("write the last vote: %w", err)
		}
	}
	v.mu.Lock()
	v.now.ceiling = 0
	v.mu.Unlock()
	return v.below.SetUint64([]byte(termKey), last.term)
}

// close closes the file.
func (v *VoteStore) close() error {
	v.writing.Lock()
	defer v.writing.Unlock()
	if v.file == nil {
		return nil
	}
	return v.file.Close()
}

// coveredLog keeps the ceiling above the terms of a log.
type coveredLog struct {
	raft.LogStore
	votes *VoteStore
}

// StoreLog implements raft.LogStore.
func (l *coveredLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *coveredLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) > 0 {
		if err := l.votes.cover(entries[len(entries)-1].Term); err != nil {
			return err
		}
	}
	return l.LogStore.StoreLogs(entries)
}
