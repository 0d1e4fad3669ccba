package peers

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

const (
	// MaxRecords bounds the book. A cluster has far fewer servers. The replicas that only gossip tells of are removed
	// first, because any program may invent such. Of them, those that were heard of longest ago go first.
	MaxRecords = 64
	// maxAddresses bounds the cluster addresses of one replica.
	maxAddresses = 3
)

// Book holds what this replica knows of each other one, by id. It is kept on disk, because gossip
// forgets, and is seconds late. Its methods may be called from any goroutine; only Save blocks.
type Book struct {
	NewStart chan struct{} // receives a value when gossip tells of a start that no greeting has told of

	RaftTimeout time.Duration              // of this replica, see Wait
	Paused      func(since time.Time) bool // reports whether this process was suspended at some time since then
	Names       *hostaddr.Resolver
	Space       *storage.Space // of the disk to which Save writes
	Log         *slog.Logger

	changed chan struct{}     // receives a value when Save has more to write than acknowledged indexes
	data    *storage.DataPath // nil for a book that is never saved
	writing sync.Mutex        // held by Save
	mu      sync.Mutex
	cluster string // id of the cluster of the records, "" for none
	records map[string]*Record
	clock   uint64                   // increases with each record that is heard of
	dirty   bool                     // the records are newer than the file
	waiting map[string]chan struct{} // see nextAnswer
	judging map[string]bool          // see beginJudging
	judged  *sync.Cond               // tells that judging has changed
}

// Record holds what is known of one replica. The exported fields are saved.
type Record struct {
	Replica
	Start  storage.Start `json:"life,omitzero"`    // newest accepted start; zero if none has greeted
	Reader bool          `json:"reader,omitempty"` // it never votes
	// host:port of its cluster port, from greetings; newest first
	Addresses []string        `json:"addresses,omitempty"`
	Hint      string          `json:"hint,omitempty"`    // host:port of its cluster port, from gossip
	Acked     uint64          `json:"acked,omitempty"`   // greatest committed index that it has acknowledged
	Refused   []storage.Start `json:"refused,omitempty"` // newest starts that were refused as copies

	calls       callResults   // of this replica to it
	heard       uint64        // clock of the book when it was last heard of
	gossiped    gossipedHello // may be wrong
	lastRefused storage.Start // the start that was refused last, for whatever reason
}

// gossipedHello is what gossip tells of the start of a replica.
type gossipedHello struct {
	newer bool // Hint comes from a newer incarnation than any greeting
	start storage.Start
}

// HasNewStart reports whether gossip tells of a start of the replica that no greeting has told of.
func (r *Record) HasNewStart() bool {
	return r.Hint != "" && (r.Start.Number == 0 || r.gossiped.start.Number > 0 && r.gossiped.start != r.Start)
}

// NewBook returns an empty book that is never saved.
func NewBook() *Book {
	b := &Book{
		records:  make(map[string]*Record),
		waiting:  make(map[string]chan struct{}),
		changed:  make(chan struct{}, 1),
		judging:  make(map[string]bool),
		NewStart: make(chan struct{}, 1),
		Paused:   func(time.Time) bool { return false },
		Log:      slog.New(slog.DiscardHandler),
	}
	b.judged = sync.NewCond(&b.mu)
	b.remember(host.Host{}, nil)
	return b
}

// quickTimeout is the greatest -raft-timeout of a cluster with fast machines and links.
const quickTimeout = 500 * time.Millisecond

// Wait returns how long to wait for another replica if d is enough with fast machines and links.
// With others a cluster needs a longer -raft-timeout, and then all waits are longer by as much. So
// each still outlasts those within it.
func (b *Book) Wait(d time.Duration) time.Duration {
	return time.Duration(float64(d) * max(1, float64(b.RaftTimeout)/float64(quickTimeout)))
}

// Update changes the record of an id, which it creates if there is none. It is for tests.
func (b *Book) Update(id string, change func(*Record)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(b.record(id))
}

// record returns the record of an id, which it creates if there is none, and makes it the newest. The caller holds the
// lock.
func (b *Book) record(id string) *Record {
	known, ok := b.records[id]
	if !ok {
		known = &Record{Replica: Replica{ID: id}}
		b.records[id] = known
	}
	b.clock++
	known.heard = b.clock
	for len(b.records) > MaxRecords {
		b.forgetOldest(known)
	}
	return known
}

// forgetOldest removes the record that matters least, but not the newest. The caller holds the lock.
func (b *Book) forgetOldest(newest *Record) {
	others := slices.DeleteFunc(slices.Collect(maps.Values(b.records)), func(r *Record) bool { return r == newest })
	oldest := slices.MinFunc(others, func(x, y *Record) int {
		return cmp.Or(cmp.Compare(min(1, len(x.Addresses)), min(1, len(y.Addresses))), cmp.Compare(x.heard, y.heard))
	})
	delete(b.records, oldest.ID)
	delete(b.waiting, oldest.ID)
}

// Get returns a copy of the record of an id, an empty Record if there is none.
func (b *Book) Get(id string) Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	known, ok := b.records[id]
	if !ok {
		return Record{}
	}
	r := *known
	r.Addresses = slices.Clone(known.Addresses)
	return r
}

// All returns copies of all records, sorted by id.
func (b *Book) All() []Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]Record, 0, len(b.records))
	for _, known := range b.records {
		r := *known
		r.Addresses = slices.Clone(known.Addresses)
		all = append(all, r)
	}
	slices.SortFunc(all, func(x, y Record) int { return strings.Compare(x.ID, y.ID) })
	return all
}

// Addresses returns the cluster addresses (host:port) of a replica, best first.
func (b *Book) Addresses(id string) []string {
	known := b.Get(id)
	return known.Where()
}

// Where returns the cluster addresses (host:port) of the replica, best first.
func (r Record) Where() []string {
	all := r.Addresses
	switch {
	case r.Hint == "" || slices.Contains(all, r.Hint):
	case r.gossiped.newer:
		all = append([]string{r.Hint}, all...)
	default:
		all = append(slices.Clip(all), r.Hint)
	}
	return all
}

// LastKnown returns the last known addresses of the replica.
func (r Record) LastKnown() api.Addresses {
	a := api.Addresses{TCP: r.TCP, HTTP: r.HTTP, Gossip: r.Gossip}
	if all := r.Where(); len(all) > 0 {
		a.Cluster = all[0]
	}
	return a
}

// IsLost reports whether the leader counts the replica as lost.
func (r Record) IsLost() bool { return !r.calls.lost.IsZero() }

// Name returns the name of a replica, "" if it is not known.
func (b *Book) Name(id string) string {
	known := b.Get(id)
	return known.Name
}

// SetAcked records that a replica has acknowledged all entries up to a committed index.
func (b *Book) SetAcked(id string, index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	known, ok := b.records[id]
	if !ok {
		known = b.record(id)
	}
	if index > known.Acked {
		known.Acked, b.dirty = index, true
	}
}

// Heard records that a replica has answered on the cluster port, and closes the channels of nextAnswer.
func (b *Book) Heard(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.records[id]; ok {
		known := b.record(id)
		known.calls = known.calls.answered(time.Now())
	}
	if c, ok := b.waiting[id]; ok {
		close(c)
		delete(b.waiting, id)
	}
}

// NextAnswer returns a channel that is closed when the replica answers next.
func (b *Book) NextAnswer(id string) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	c, ok := b.waiting[id]
	if !ok {
		c = make(chan struct{})
		b.waiting[id] = c
	}
	return c
}

// LearnGossip updates a record from gossip. It does not change Start, which only a greeting can
// prove. It must not wait for the disk, because memberlist calls it under its lock.
func (b *Book) LearnGossip(m gossip.Member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if known, ok := b.records[m.ID]; ok && m.Incarnation < known.Incarnation {
		return // gossip of an older incarnation
	}
	known := b.record(m.ID)
	before := *known
	if m.Incarnation > known.Incarnation {
		known.gossiped.newer = true
	} else { // gossip may have no room for these, and the greeting has told them
		m.Format, m.Version, m.TLS = known.Format, known.Version, known.TLS
	}
	known.Replica, known.Reader, known.Hint = Announced(m.Meta, m.Gossip), m.Reader, m.ClusterAddress()
	known.gossiped = gossipedHello{newer: known.gossiped.newer, start: startOf(m.Meta)}
	if known.HasNewStart() {
		select {
		case b.NewStart <- struct{}{}:
		default:
		}
	}
	if before.Replica != known.Replica || before.Hint != known.Hint {
		b.markDirty()
	}
}

// AddAddress records that a replica has answered at a cluster address, and reports whether that changes the record.
func (b *Book) AddAddress(id, address string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	known := b.record(id)
	if !known.putAddress(address) {
		return false
	}
	b.markDirty()
	return true
}

// putAddress makes an address the first one, and reports whether that changes the record.
func (r *Record) putAddress(address string) bool {
	if address == "" || len(r.Addresses) > 0 && r.Addresses[0] == address {
		return false
	}
	all := append([]string{address}, slices.DeleteFunc(slices.Clone(r.Addresses), func(a string) bool {
		return a == address
	})...)
	r.Addresses = all[:min(len(all), maxAddresses)]
	return true
}

// markDirty makes the owner save the book soon. The caller holds the lock.
func (b *Book) markDirty() {
	b.dirty = true
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// startOf returns the Start in a gossiped Meta, the zero Start if it has none.
func startOf(m gossip.Meta) storage.Start {
	if m.Start == 0 {
		return storage.Start{}
	}
	return storage.Start{Number: m.Start, Nonce: m.Nonce}
}
