package peers

import (
	"cmp"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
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

// Table holds what this replica knows of each other one, by id. It is kept on disk, because gossip
// forgets, and is seconds late. Its methods may be called from any goroutine; only Save blocks.
type Table struct {
	NewStart chan struct{} // receives a value when gossip tells of a start that no greeting has told of

	TableConfig
	Resolver *hostaddr.Resolver

	changed chan struct{}     // receives a value when Save has more to write than acknowledged indexes
	data    *storage.DataPath // nil for a book that is never saved
	writing await.Mutex       // held by Save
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

// TableConfig holds the settings of a Table. All fields are optional.
type TableConfig struct {
	// RaftTimeout is this replica's -raft-timeout, by which ScaleTimeout scales.
	RaftTimeout time.Duration
	// Paused reports whether this process was suspended at any point since the given time.
	Paused func(since time.Time) bool
	// Space tracks whether the disk that Save writes to is full.
	Space *storage.Space
	Log   *slog.Logger
}

// NewTable returns an empty table that lives only in memory.
func NewTable() *Table { return newTable(TableConfig{}, host.Host{}, nil) }

// newTable returns an empty table whose resolver starts with the given cached addresses.
func newTable(cfg TableConfig, h host.Host, cached map[string][]netip.Addr) *Table {
	if cfg.Paused == nil {
		cfg.Paused = func(time.Time) bool { return false }
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	t := &Table{
		TableConfig: cfg,
		NewStart:    make(chan struct{}, 1),
		records:     make(map[string]*Record),
		waiting:     make(map[string]chan struct{}),
		changed:     make(chan struct{}, 1),
		judging:     make(map[string]bool),
	}
	t.judged = sync.NewCond(&t.mu)
	t.Resolver = hostaddr.NewResolver(h, cached, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.markDirty()
	})
	return t
}

// quickTimeout is the greatest -raft-timeout of a cluster with fast machines and links.
const quickTimeout = 500 * time.Millisecond

// Wait returns how long to wait for another replica if d is enough with fast machines and links.
// With others a cluster needs a longer -raft-timeout, and then all waits are longer by as much. So
// each still outlasts those within it.
func (t *Table) ScaleTimeout(d time.Duration) time.Duration {
	return time.Duration(float64(d) * max(1, float64(t.RaftTimeout)/float64(quickTimeout)))
}

// Update changes the record of an id, which it creates if there is none. It is for tests.
func (t *Table) Update(id string, change func(*Record)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(t.record(id))
}

// record returns the record of an id, which it creates if there is none, and makes it the newest. The caller holds the
// lock.
func (t *Table) record(id string) *Record {
	known, ok := t.records[id]
	if !ok {
		known = &Record{Replica: Replica{ID: id}}
		t.records[id] = known
	}
	t.clock++
	known.heard = t.clock
	for len(t.records) > MaxRecords {
		t.forgetOldest(known)
	}
	return known
}

// forgetOldest removes the record that matters least, but not the newest. The caller holds the lock.
func (t *Table) forgetOldest(newest *Record) {
	others := slices.DeleteFunc(slices.Collect(maps.Values(t.records)), func(r *Record) bool { return r == newest })
	oldest := slices.MinFunc(others, func(x, y *Record) int {
		return cmp.Or(cmp.Compare(min(1, len(x.Addresses)), min(1, len(y.Addresses))), cmp.Compare(x.heard, y.heard))
	})
	delete(t.records, oldest.ID)
	delete(t.waiting, oldest.ID)
}

// Get returns a copy of the record of an id, an empty Record if there is none.
func (t *Table) Get(id string) Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	if !ok {
		return Record{}
	}
	r := *known
	r.Addresses = slices.Clone(known.Addresses)
	return r
}

// All returns copies of all records, sorted by id.
func (t *Table) All() []Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]Record, 0, len(t.records))
	for _, known := range t.records {
		r := *known
		r.Addresses = slices.Clone(known.Addresses)
		all = append(all, r)
	}
	slices.SortFunc(all, func(x, y Record) int { return strings.Compare(x.ID, y.ID) })
	return all
}

// Addresses returns the cluster addresses (host:port) of a replica, best first.
func (t *Table) Addresses(id string) []string {
	known := t.Get(id)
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
func (t *Table) Name(id string) string {
	known := t.Get(id)
	return known.Name
}

// SetAcked records that a replica has acknowledged all entries up to a committed index.
func (t *Table) SetAcked(id string, index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	if !ok {
		known = t.record(id)
	}
	if index > known.Acked {
		known.Acked, t.dirty = index, true
	}
}

// Heard records that a replica has answered on the cluster port, and closes the channels of nextAnswer.
func (t *Table) Heard(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.records[id]; ok {
		known := t.record(id)
		known.calls = known.calls.answered(time.Now())
	}
	if c, ok := t.waiting[id]; ok {
		close(c)
		delete(t.waiting, id)
	}
}

// NextAnswer returns a channel that is closed when the replica answers next.
func (t *Table) NextAnswer(id string) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, ok := t.waiting[id]
	if !ok {
		c = make(chan struct{})
		t.waiting[id] = c
	}
	return c
}

// LearnGossip updates a record from gossip. It does not change Start, which only a greeting can
// prove. It must not wait for the disk, because memberlist calls it under its lock.
func (t *Table) LearnGossip(m gossip.Member) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if known, ok := t.records[m.ID]; ok && m.Incarnation < known.Incarnation {
		return // gossip of an older incarnation
	}
	known := t.record(m.ID)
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
		case t.NewStart <- struct{}{}:
		default:
		}
	}
	if before.Replica != known.Replica || before.Hint != known.Hint {
		t.markDirty()
	}
}

// AddAddress records that a replica has answered at a cluster address, and reports whether that changes the record.
func (t *Table) AddAddress(id, address string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.record(id)
	if !known.putAddress(address) {
		return false
	}
	t.markDirty()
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
func (t *Table) markDirty() {
	t.dirty = true
	select {
	case t.changed <- struct{}{}:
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
