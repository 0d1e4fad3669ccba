package fsm

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

var update = flag.Bool("update", false, "write testdata/golden.txt")

const goldenFile = "testdata/golden.txt"

// lastKind is the kind with the highest number.
const lastKind = KindUndrain

// sampleChange is a named change with every field of its kind set.
type sampleChange struct {
	name   string
	change Change
}

func sampleChanges() []sampleChange {
	info := ProducerInfo{
		RemoteAddress:    "10.0.0.1:40000",
		Hostname:         "host",
		BroadcastAddress: "nsqd-1",
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
		TopologyZone:     "z1",
		TopologyRegion:   "r1",
	}
	return []sampleChange{
		{"OpenReplica", OpenReplica("r1")},
		{"OpenSession", OpenSession(info)},
		{"OpenSession of odd ports", OpenSession(ProducerInfo{TCPPort: -1, HTTPPort: 1 << 40})},
		{"Register a topic", Register(2, "topic", "")},
		{"Register a channel", Register(300, "topic", "channel#ephemeral")},
		{"Unregister", Unregister(2, "topic", "channel")},
		{"SetActive", SetActive(2, true)},
		{"SetActive not", SetActive(2, false)},
		{"Settle", Settle(2)},
		{"CloseSession", CloseSession(2)},
		{"CreateTopic", CreateTopic("topic")},
		{"DeleteTopic", DeleteTopic(AllTopics)},
		{"CreateChannel", CreateChannel("topic", "channel")},
		{"DeleteChannel", DeleteChannel("topic", "channel")},
		{"Tombstone", Tombstone("topic", "nsqd-1:4151")},
		{"Prune", Prune("topic")},
		{"PruneChannel", PruneChannel("topic", "channel")},
		{"Detach", Detach(2)},
		{"DeleteTopic with a requester", DeleteTopic("topic").AskedBy(Requester{"10.0.0.9", "ci"})},
		{"Drain", Drain("nsqd-1:4151", "the disk is old")},
		{"Undrain", Undrain("nsqd-1:4151")},
		{"ClearTombstone", ClearTombstone("topic", ProducerKey{"nsqd-1", 4150}, 7)},
		{"LoseReplica", LoseReplica("id-1", 3)},
		{"ExpireReplica", ExpireReplica("id-1", 1<<63)},
		{"ExpireOrphans", ExpireOrphans(OrphanGroup{Replica: "id-1", Incarnation: 3, Since: 300})},
		{"RaiseFormat", RaiseFormat(1)},
		{"Checkpoint", Checkpoint(1<<40, Fingerprint{hi: 1, lo: 2})},
	}
}

// sampleRegistry returns a registry with every kind of element that a snapshot may contain.
func sampleRegistry(t testing.TB) *Registry {
	l := newTape(t)
	a, b := l.journal("a"), l.journal("b")
	gone := b.identify(nsqd("h2"))
	b.send(Register(gone, "t", "c"), Register(gone, "only", ""))
	b.restart() // This orphans b's sessions.
	s, again := a.identify(nsqd("h1")), a.identify(ProducerInfo{
		BroadcastAddress: "h1",
		TCPPort:          4150,
		HTTPPort:         5151,
		Version:          "1.3.1",
		TopologyZone:     "z",
	})
	a.send(Register(s, "t", "c"), Register(s, "t", "d"), Register(again, "t", "x#ephemeral"), Settle(again),
		SetActive(s, false), CreateTopic("empty"), CreateChannel("t2", "c"),
		Register(s, "e#ephemeral", "left"), Unregister(s, "e#ephemeral", ""),
		Tombstone("t", "h2:4151"), Tombstone("t", "h1:5151"))
	l.decide(LoseReplica("a", 1))
	return l.r
}

// sampleFormat1 returns sampleRegistry raised to format 1, with every type of orphan.
func sampleFormat1(t testing.TB) *Registry {
	l := &tape{t: t, r: sampleRegistry(t)}
	l.index = l.r.State().Index()
	l.decide(RaiseFormat(1))
	c, d := l.journal("c"), l.journal("d")
	ended, live := c.identify(nsqd("h3")), c.identify(nsqd("h4"))
	c.send(Register(ended, "t", "c"), Register(live, "t", "d"), Detach(ended))
	lost := d.identify(nsqd("h5"))
	d.send(Register(lost, "t2", "c"))
	l.decide(LoseReplica("d", 1))
	return l.r
}

// sampleDrained returns sampleFormat1 raised to format 2, with drained nsqds.
func sampleDrained(t testing.TB) *Registry {
	l := &tape{t: t, r: sampleFormat1(t)}
	l.index = l.r.State().Index()
	l.decide(RaiseFormat(2))
	e := l.journal("e")
	gone := e.identify(nsqd("h6"))
	e.send(Drain("h6:4151", "the disk is old"), Drain("h2:4151", ""), CloseSession(gone))
	return l.r
}

// sampleDeleted returns sampleFormat1 after the deletion of a topic with a channel that an nsqd had
// and one that none had.
func sampleDeleted(t testing.TB) *Registry {
	l := &tape{t: t, r: sampleFormat1(t)}
	l.index = l.r.State().Index()
	e := l.journal("e")
	e.send(Register(e.identify(nsqd("h6")), "gone", "held"), CreateChannel("gone", "unheld"), DeleteTopic("gone"))
	return l.r
}

// sampleRepair returns a registry with a pause, a copied channel, and the topics of an nsqd that has left.
func sampleRepair(t testing.TB) *Registry {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	a := l.journal("a")
	s := a.identify(nsqd("h1"))
	a.send(Register(s, "t", ""), Settle(s), BeginPause(NewPause("id", "t", nsqd("h1"))), CloseSession(s),
		CreateChannel("t", "c").AskedBy(Requester{"10.0.0.9", "ci"}.With(Copy)))
	return l.r
}

// sampleDeclarations returns a registry with a declared, a dropped and a deleted channel, and an nsqd that has left
// with a channel.
func sampleDeclarations(t testing.TB) *Registry {
	a := currentJournal(t)
	s := a.identify(nsqd("h1"))
	a.send(declare("t", "declared"), declare("t", "dropped"), declare("gone", "c"), DeleteTopic("gone"),
		Register(s, "t", "declared"), Unregister(s, "t", "dropped"), Settle(s), CloseSession(s))
	return a.r
}

// golden returns the named encodings that must never change, because existing logs and snapshots
// contain them.
func golden(t testing.TB) []string {
	var lines []string
	line := func(name string, b []byte) { lines = append(lines, fmt.Sprintf("%s: %x", name, b)) }
	for _, s := range sampleChanges() {
		line(s.name, AppendChange(nil, &s.change))
	}
	line("entry of a journal", journalEntry(Header{"id-1", 3, 300}, CreateTopic("t"), Register(2, "t", "c")))
	line("entry of a journal without changes", journalEntry(Header{"", 0, 0}))
	line("entry of commands", EncodeCommands(LoseReplica("id-1", 3), ExpireReplica("id-1", 3)))
	line("snapshot of nothing", snapshot(t, New().State()))
	line("snapshot", snapshot(t, sampleRegistry(t).State()))
	// Releases before 0.5.0 wrote no annotations.
	for i, r := range []*Registry{sampleFormat1(t), sampleDrained(t)} {
		var b bytes.Buffer
		if _, err := r.State().write(&b, nil); err != nil {
			t.Fatal(err)
		}
		line(fmt.Sprint("snapshot of format ", i+1), b.Bytes())
	}
	withoutLastTopics := *sampleDrained(t).State()
	withoutLastTopics.lastTopics = nil
	line("snapshot with annotations", snapshotWithoutFacts(t, &withoutLastTopics))
	line("snapshot with deleted names", snapshotWithoutFacts(t, sampleDeleted(t).State()))
	line("snapshot with a repair", snapshotWithoutFacts(t, sampleRepair(t).State()))
	line("snapshot with declarations", snapshot(t, sampleDeclarations(t).State()))
	return lines
}

// snapshotWithoutFacts returns the snapshot that 1.5.0 writes of a state.
func snapshotWithoutFacts(t testing.TB, s *State) []byte {
	var records []history.Record
	for _, part := range s.annotations() {
		for r := range part {
			if r.Kind != factsKind && r.Kind != withChannelsKind {
				records = append(records, *r)
			}
		}
	}
	var b bytes.Buffer
	if _, err := s.write(&b, []iter.Seq[*history.Record]{storedRecords(records)}); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestGolden(t *testing.T) {
	got := golden(t)
	if *update {
		if err := os.WriteFile(goldenFile, []byte(strings.Join(got, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(strings.TrimSpace(string(file)), "\n")
	if len(got) != len(want) {
		t.Errorf("%d golden lines, the file has %d", len(got), len(want))
	}
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("\n got %s\nwant %s", got[i], want[i])
		}
	}
}

// TestGoldenIsRead decodes the stored bytes rather than the bytes that this version writes.
func TestGoldenIsRead(t *testing.T) {
	file, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	bytesOf := map[string][]byte{}
	for line := range strings.Lines(string(file)) {
		name, digits, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if bytesOf[name], err = hex.DecodeString(digits); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	for _, s := range sampleChanges() {
		d := decoder{rest: string(bytesOf[s.name])}
		var c Change
		if err := d.change(&c); err != nil || d.end() != nil || c != s.change {
			t.Errorf("%s: read %+v, %v %v", s.name, c, err, d.end())
		}
	}
	topics := []string{"t", "t2", "only", "empty", "e#ephemeral"}
	for name, want := range map[string]*Registry{
		"snapshot":                  sampleRegistry(t),
		"snapshot of format 1":      sampleFormat1(t),
		"snapshot of format 2":      sampleDrained(t),
		"snapshot with annotations": sampleDrained(t),
	} {
		r := New()
		if err := r.Restore(bytes.NewReader(bytesOf[name])); err != nil {
			t.Fatal(err)
		}
		if d := ask(r.State(), topics).diff(ask(want.State(), topics)); d != "" {
			t.Fatalf("the %s has different content: %s", name, d)
		}
		if r.State().Format() != want.State().Format() {
			t.Fatalf("the %s has format %d", name, r.State().Format())
		}
	}
	repair := restored(t, bytesOf["snapshot with a repair"])
	if len(repair.pauses) != 1 || !repair.lastTopics[0].hadBare("t") || standings(repair.State(), "t") != "c" {
		t.Errorf("the snapshot with a repair has the pauses %+v, or has lost another fact", repair.pauses)
	}
	declared := restored(t, bytesOf["snapshot with declarations"]).State()
	if got := standings(declared, "t"); got != "declared! dropped!-h1" || !declared.WasDeleted(Name{"gone", "c"}) ||
		!declared.lastTopics[0].has("t") || declared.lastTopics[0].hadBare("t") {
		t.Errorf("the snapshot with declarations has %q, or has lost another fact", got)
	}
	removal, _ := restored(t, bytesOf["snapshot with deleted names"]).State().LastRemoval(Name{Topic: "gone"}, 0)
	want := []RemovedName{
		{Name: Name{"gone", ""}},
		{Name: Name{"gone", "held"}, Held: true},
		{Name: Name{"gone", "unheld"}},
	}
	if !slices.Equal(removal.Names, want) {
		t.Errorf("the deleted names are %v, want %v", removal.Names, want)
	}
}

// TestEveryKindHasASample fails when a kind is added without golden bytes.
func TestEveryKindHasASample(t *testing.T) {
	seen := map[Kind]bool{}
	for _, s := range sampleChanges() {
		seen[s.change.Kind] = true
		seen[KindAskedBy] = seen[KindAskedBy] || s.change.By != (Requester{})
	}
	for k := KindOpenReplica; k <= lastKind; k++ {
		if !seen[k] {
			t.Errorf("no sample of kind %d", k)
		}
	}
}
