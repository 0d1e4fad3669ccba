package intake

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// follower is a State in which all entries are committed and have term 1.
type follower struct {
	term, last uint64
	leader     raft.ServerID
}

func (f follower) CurrentTerm() uint64 { return f.term }
func (f follower) LastIndex() uint64   { return f.last }
func (f follower) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	return raft.ServerAddress(f.leader), f.leader
}
func (f follower) GetConfiguration() raft.ConfigurationFuture { return configuration{} }
func (f follower) AppliedIndex() uint64                       { return f.last }
func (f follower) TermOf(index uint64) (uint64, error) {
	if index == 1 {
		return 0, raft.ErrLogNotFound // The entry has been compacted.
	}
	return 1, nil
}

// configuration consists of the voter "a" and the non-voter "r".
type configuration struct{}

func (configuration) Error() error  { return nil }
func (configuration) Index() uint64 { return 1 }
func (configuration) Configuration() raft.Configuration {
	return raft.Configuration{
		Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "r", Address: "r", Suffrage: raft.Nonvoter}},
	}
}

func header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte(id), Addr: []byte(id)}
}

func servers(list ...raft.Server) []byte {
	return raft.EncodeConfiguration(raft.Configuration{Servers: list})
}

func TestCheckEntries(t *testing.T) {
	good := fsm.EncodeCommands(fsm.LoseReplica("x", 1))
	newer := fsm.Header{Replica: "a", Incarnation: 1, First: 1}.AppendEntry(nil, 1, []byte{200})
	a, b := raft.Server{ID: "a", Address: "a"}, raft.Server{ID: "b", Address: "b"}
	for name, c := range map[string]struct {
		entries []*raft.Log
		want    string // part of the error, "" for none
	}{
		"all kinds": {[]*raft.Log{{Index: 8, Term: 3, Data: good}, {Index: 9, Term: 4, Type: raft.LogNoop},
			{
				Index: 10,
				Term:  4,
				Type:  raft.LogConfiguration,
				Data:  servers(a, b),
			}, {Index: 11, Term: 4, Type: raft.LogBarrier}}, ""},
		// Every replica rejects this entry deterministically when applying it, so it may enter the log.
		"malformed": {[]*raft.Log{{Index: 8, Term: 3, Data: fsm.Header{}.AppendEntry(nil, 9, nil)}}, ""},
		"nil":       {[]*raft.Log{{Index: 8, Term: 3, Data: good}, nil}, "nil entry after entry 8"},
		"gap":       {[]*raft.Log{{Index: 9, Term: 3, Data: good}}, "entry 9 follows entry 7"},
		"twice": {[]*raft.Log{{Index: 8, Term: 3, Data: good}, {Index: 8, Term: 3, Data: good}},
			"entry 8 follows entry 8"},
		"falling term":   {[]*raft.Log{{Index: 8, Term: 2, Data: good}}, "term 2"},
		"term too new":   {[]*raft.Log{{Index: 8, Term: 5, Data: good}}, "term 5"},
		"damaged":        {[]*raft.Log{{Index: 8, Term: 3, Data: append([]byte{9}, good...)}}, "checksum"},
		"empty":          {[]*raft.Log{{Index: 8, Term: 3}}, "0 bytes"},
		"change too new": {[]*raft.Log{{Index: 8, Term: 3, Data: newer}}, "upgrade this replica"},
		"type too new":   {[]*raft.Log{{Index: 8, Term: 3, Type: 99}}, "upgrade this replica"},
		"old type":       {[]*raft.Log{{Index: 8, Term: 3, Type: raft.LogAddPeerDeprecated}}, "type 2"},
		"no configuration": {[]*raft.Log{{
			Index: 8,
			Term:  3,
			Type:  raft.LogConfiguration,
			Data:  []byte("x"),
		}}, "configuration"},
		"no voter": {[]*raft.Log{{
			Index: 8,
			Term:  3,
			Type:  raft.LogConfiguration,
			Data:  servers(),
		}}, "no server votes"},
		"server twice": {[]*raft.Log{{
			Index: 8,
			Term:  3,
			Type:  raft.LogConfiguration,
			Data:  servers(a, a),
		}}, "duplicate"},
		"server without id": {[]*raft.Log{{
			Index: 8,
			Term:  3,
			Type:  raft.LogConfiguration,
			Data:  servers(a, raft.Server{Address: "b"}),
		}}, "no id"},
		"unknown suffrage": {[]*raft.Log{{
			Index: 8,
			Term:  3,
			Type:  raft.LogConfiguration,
			Data:  servers(raft.Server{ID: "a", Address: "a", Suffrage: 7}),
		}}, "suffrage"},
	} {
		r := &raft.AppendEntriesRequest{
			RPCHeader:    header("a"),
			Term:         4,
			PrevLogEntry: 7,
			PrevLogTerm:  3,
			Entries:      c.entries,
		}
		checkError(t, name, Check(r, "a", follower{term: 4, last: 7, leader: "a"}), c.want)
	}
}

// checkError fails the test unless err contains want, or is nil if want is "".
func checkError(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: error %v, want %q", name, err, want)
	}
}

func TestCheckSendersAndTerms(t *testing.T) {
	now, elections := follower{term: 4, last: 7, leader: "a"}, follower{term: 4, last: 7}
	vote := func(id string, term uint64, transfer bool) any {
		return &raft.RequestVoteRequest{RPCHeader: header(id), Term: term, LeadershipTransfer: transfer}
	}
	beat := func(id string, term uint64) any { return &raft.AppendEntriesRequest{RPCHeader: header(id), Term: term} }
	for name, c := range map[string]struct {
		request any
		from    string
		state   follower
		want    string
	}{
		"heartbeat":                   {beat("a", 4), "a", now, ""},
		"from a new leader":           {beat("b", 5), "b", now, ""},
		"from a leader not known yet": {beat("b", 4), "b", elections, ""},
		"from a second leader":        {beat("b", 4), "b", now, "the leader of term 4 is a"},
		"in term 0":                   {beat("b", 0), "b", follower{}, "term 0"},
		"in the name of another":      {beat("a", 4), "b", now, "claims to be"},
		"at the address of another": {&raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ID: []byte("a"), Addr: []byte("b")},
			Term:      4,
		}, "a", now, "claims to be"},
		"in nobody's name":     {&raft.AppendEntriesRequest{Term: 4}, "b", now, "claims to be"},
		"vote":                 {vote("a", 5, false), "a", now, ""},
		"after years":          {vote("a", 4+maxTermJump, false), "a", now, ""},
		"after too many years": {vote("a", 5+maxTermJump, false), "a", now, "too far ahead"},
		"last term":            {vote("a", math.MaxUint64-1, false), "a", now, "too far ahead"},
		"pre-vote for the last term": {&raft.RequestPreVoteRequest{RPCHeader: header("a"), Term: math.MaxUint64},
			"a", now, "too far ahead"},
		"heartbeat of the last term":  {beat("a", math.MaxUint64), "a", now, "too far ahead"},
		"to a blank replica":          {beat("a", 5+maxTermJump), "a", follower{}, ""},
		"the last to a blank replica": {beat("a", math.MaxUint64-1), "a", follower{}, "too far ahead"},
		"last entry of its own term": {&raft.RequestVoteRequest{RPCHeader: header("a"), Term: 5, LastLogTerm: 5},
			"a", now, "an entry of term 5"},
		"and in a pre-vote": {&raft.RequestPreVoteRequest{RPCHeader: header("a"), Term: 5, LastLogTerm: 6},
			"a", now, "an entry of term 6"},
		"transfer to a voter":      {vote("a", 5, true), "a", now, ""},
		"transfer to a reader":     {vote("r", 5, true), "r", now, "not a voter"},
		"transfer to a stranger":   {vote("x", 5, true), "x", now, "not a voter"},
		"TimeoutNow of the leader": {&raft.TimeoutNowRequest{RPCHeader: header("a")}, "a", now, ""},
		"TimeoutNow of another":    {&raft.TimeoutNowRequest{RPCHeader: header("b")}, "b", now, "only the leader"},
		"TimeoutNow without any leader": {&raft.TimeoutNowRequest{RPCHeader: header("b")}, "b",
			elections, "only the leader"},
	} {
		checkError(t, name, Check(c.request, c.from, c.state), c.want)
	}
}

// A leader may resend committed entries, but must not replace them.
func TestCheckHistory(t *testing.T) {
	data := fsm.EncodeCommands()
	for name, c := range map[string]struct {
		// terms are the terms of the entries sent, starting at index 1. Three entries are committed.
		terms []uint64
		want  string
	}{
		"again":        {[]uint64{1, 1, 1, 2}, ""},
		"removed here": {[]uint64{2, 2}, "entry 2 of term 2 is already committed with term 1"},
		"last one":     {[]uint64{1, 1, 2}, "entry 3"},
		"behind them":  {[]uint64{1, 1, 1, 3}, ""},
	} {
		r := &raft.AppendEntriesRequest{RPCHeader: header("a"), Term: 4}
		for i, term := range c.terms {
			r.Entries = append(r.Entries, &raft.Log{Index: uint64(i + 1), Term: term, Data: data})
		}
		checkError(t, name, Check(r, "a", follower{term: 4, last: 3, leader: "a"}), c.want)
	}
}

func TestCheckSnapshots(t *testing.T) {
	valid := raft.InstallSnapshotRequest{
		RPCHeader:          header("a"),
		SnapshotVersion:    1,
		Term:               4,
		LastLogIndex:       9,
		LastLogTerm:        3,
		ConfigurationIndex: 2,
		Configuration:      servers(raft.Server{ID: "a", Address: "a"}),
		Size:               100,
	}
	for name, c := range map[string]struct {
		change func(*raft.InstallSnapshotRequest)
		want   string
	}{
		"valid":               {func(*raft.InstallSnapshotRequest) {}, ""},
		"from a false leader": {func(r *raft.InstallSnapshotRequest) { r.RPCHeader = header("b") }, "claims"},
		"newer version":       {func(r *raft.InstallSnapshotRequest) { r.SnapshotVersion = 2 }, "upgrade this replica"},
		"too long":            {func(r *raft.InstallSnapshotRequest) { r.Size = MaxSnapshot + 1 }, "bytes"},
		"negative size":       {func(r *raft.InstallSnapshotRequest) { r.Size = -1 }, "bytes"},
		"with a later term":   {func(r *raft.InstallSnapshotRequest) { r.LastLogTerm = 5 }, "of term 5"},
		"at index 0": {func(r *raft.InstallSnapshotRequest) {
			r.LastLogIndex = 0
			r.ConfigurationIndex = 0
		}, "at entry 0"},
		"ends too early":   {func(r *raft.InstallSnapshotRequest) { r.ConfigurationIndex = 10 }, "of entry 10"},
		"no configuration": {func(r *raft.InstallSnapshotRequest) { r.Configuration = []byte("x") }, "configuration"},
	} {
		r := valid
		c.change(&r)
		checkError(t, name, Check(&r, "a", follower{term: 4, leader: "a"}), c.want)
	}
	if err := Check(&valid, "a", follower{term: 4, leader: "b"}); err == nil {
		t.Error("accepted a snapshot from a second leader of the term")
	}
	future := valid
	future.SnapshotVersion = 9
	if err := Check(&future, "a", follower{term: 4, leader: "a"}); !errors.Is(err, fsm.ErrTooNew) {
		t.Error(err)
	}
}

// BenchmarkCheck checks a request like those that a busy leader sends.
func BenchmarkCheck(b *testing.B) {
	const changes = 256
	var batch []byte
	for range changes {
		batch = fsm.AppendChange(batch, new(fsm.Register(12345, "some-topic-name", "channel")))
	}
	entry := fsm.Header{
		Replica:     strings.Repeat("a", 32),
		Incarnation: 1 << 33,
		First:       1 << 20,
	}.AppendEntry(nil, changes, batch)
	r := &raft.AppendEntriesRequest{
		RPCHeader:    header("a"),
		Term:         4,
		PrevLogEntry: 7,
		PrevLogTerm:  3,
		Entries:      []*raft.Log{{Index: 8, Term: 4, Data: entry}},
	}
	state := follower{term: 4, last: 7, leader: "a"}
	b.ReportAllocs()
	for b.Loop() {
		if err := Check(r, "a", state); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/changes, "ns/change")
}
