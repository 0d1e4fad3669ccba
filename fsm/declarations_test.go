package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

var client = Requester{Address: "10.0.0.9", Caller: "ci"}

func create(intent Intent, topic, channel string) Change {
	return CreateChannel(topic, channel).AskedBy(client.With(intent))
}

func declare(topic, channel string) Change { return create(Declare, topic, channel) }

// standings lists the channels of a topic, each with "!" if it is declared, and with the nsqds that have dropped it.
func standings(s *State, topic string) string {
	var all []string
	for _, channel := range s.ChannelNames(topic) {
		facts, _ := s.ChannelFacts(Name{topic, channel})
		if facts.IsDeclared() {
			channel += "!"
		}
		for _, k := range facts.DroppedBy {
			channel += "-" + k.Address
		}
		if facts.DroppedByMore {
			channel += "-more"
		}
		all = append(all, channel)
	}
	return strings.Join(all, " ")
}

// Each case begins with the nsqds a and b, which have the topic t. Each of its changes is an entry of its own.
func TestDeclarationsAndDrops(t *testing.T) {
	const a, b, aAgain = 2, 3, 4
	post, copied := create(DeclareIfNew, "t", "c"), create(Copy, "t", "c")
	declared, dropped := declare("t", "c"), Unregister(a, "t", "c")
	expiry := Requester{Caller: history.Expiry}
	for name, c := range map[string]struct {
		changes []Change
		want    string
	}{
		"a declaration":                 {[]Change{declared}, "c!"},
		"a POST of a new name":          {[]Change{post}, "c!"},
		"a copy":                        {[]Change{copied}, "c"},
		"an unmarked creation":          {[]Change{create("", "t", "c")}, "c"},
		"a consumer":                    {[]Change{Register(a, "t", "c")}, "c"},
		"an ephemeral channel":          {[]Change{declare("t", "c#ephemeral")}, "c#ephemeral"},
		"a declaration of a known name": {[]Change{Register(a, "t", "c"), declared}, "c!"},
		"a POST of a known name":        {[]Change{Register(a, "t", "c"), post}, "c"},
		"a copy of a declared name":     {[]Change{declared, copied, Register(a, "t", "c")}, "c!"},

		"a POST of a deleted name":        {[]Change{copied, DeleteChannel("t", "c"), post}, "c"},
		"a POST of a pruned name":         {[]Change{copied, PruneChannel("t", "c"), post}, "c"},
		"a POST in a deleted topic":       {[]Change{declared, DeleteTopic("t"), post}, "c"},
		"a POST after deleting all":       {[]Change{declared, DeleteTopic(AllTopics), post}, "c"},
		"a POST of an expired name":       {[]Change{copied, PruneChannel("t", "c").AskedBy(expiry), post}, "c!"},
		"a POST beside a deleted name":    {[]Change{declare("u", "c"), DeleteTopic("u"), post}, "c!"},
		"a declaration of a deleted name": {[]Change{copied, DeleteChannel("t", "c"), declared}, "c!"},
		"a consumer of a deleted name":    {[]Change{declared, DeleteChannel("t", "c"), Register(a, "t", "c")}, "c"},

		"a drop":                         {[]Change{declared, Register(a, "t", "c"), dropped}, "c!-a"},
		"a drop on a new connection":     {[]Change{declared, dropped}, "c!-a"},
		"a drop at two replicas":         {[]Change{copied, dropped, Unregister(aAgain, "t", "c")}, "c-a"},
		"a drop outlasts its nsqd":       {[]Change{declared, dropped, CloseSession(a), CloseSession(aAgain)}, "c!-a"},
		"a drop outlasts others' use":    {[]Change{declared, dropped, Register(b, "t", "c")}, "c!-a"},
		"a drop outlasts a POST":         {[]Change{declared, dropped, post, copied}, "c!-a"},
		"a drop outlasts others' topics": {[]Change{declared, dropped, Unregister(b, "t", "")}, "c!-a"},
		"a drop ends with a REGISTER":    {[]Change{declared, dropped, Register(aAgain, "t", "c")}, "c!"},
		"drops end with a declaration":   {[]Change{declared, dropped, Unregister(b, "t", "c"), declared}, "c!"},
		"the topic goes last":            {[]Change{declared, dropped, Unregister(a, "t", "")}, "c!"},
		"the topic goes first":           {[]Change{declared, Unregister(a, "t", ""), dropped}, "c!"},
		"an ephemeral channel has no drops": {[]Change{Register(b, "t", "e#ephemeral"),
			Unregister(a, "t", "e#ephemeral")}, "e#ephemeral"},
	} {
		for _, reloads := range []bool{false, true} {
			j := currentJournal(t)
			for _, host := range []string{"a", "b", "a"} {
				j.identify(nsqd(host))
			}
			j.send(Register(a, "t", ""), Register(b, "t", ""), Register(aAgain, "t", ""))
			for _, change := range c.changes {
				before := j.r.State()
				was := standings(before, "t")
				if j.send(change); standings(before, "t") != was {
					t.Errorf("%s: %+v has changed an earlier state", name, change)
				}
				if reloads {
					j.reload()
				}
			}
			for _, state := range []*State{j.r.State(), j.r.State().Fork().State()} {
				got := standings(state, "t")
				if got != c.want || state.Declarations() != strings.Count(got, "!") {
					t.Errorf("%s, snapshots %t: %q with %d declarations, want %q",
						name, reloads, got, state.Declarations(), c.want)
				}
			}
		}
	}
}

func TestDropsBeyondTheLimitLastUntilADeclaration(t *testing.T) {
	for _, last := range []string{"ninth", strings.Repeat("x", maxID+1)} {
		j := currentJournal(t)
		j.send(declare("t", "c"))
		hosts := []string{last}
		if last == "ninth" {
			hosts = append(strings.Split("12345678", ""), last)
		}
		var returns []Change
		for _, host := range hosts {
			s := j.identify(nsqd(host))
			j.send(Register(s, "t", "c"), Unregister(s, "t", "c"))
			returns = append(returns, Register(s, "t", "c"))
		}
		j.send(returns...)
		if j.reload(); standings(j.r.State(), "t") != "c!-more" {
			t.Errorf("after %d nsqds have the channel again: %s", len(hosts), standings(j.r.State(), "t"))
		}
		if j.send(declare("t", "c")); standings(j.r.State(), "t") != "c!" {
			t.Errorf("after a declaration: %s", standings(j.r.State(), "t"))
		}
	}
}

// A replica of 1.5.0 applies the same entries without these facts, and must keep the same indexes and fingerprint.
func TestFactsChangeNothingThatReplicasCompare(t *testing.T) {
	for _, channels := range []int{1, maxFewChannels + 1} {
		marked, unmarked := currentJournal(t), currentJournal(t)
		for j, intent := range map[*journal]Intent{marked: Declare, unmarked: ""} {
			s := j.identify(nsqd("a"))
			for i := range channels {
				j.send(Register(s, "t", strconv.Itoa(i)))
			}
			before := j.r.State()
			if j.send(create(intent, "t", "0")); strings.Contains(standings(before, "t"), "!") {
				t.Errorf("the declaration has changed an earlier state")
			}
		}
		a, b, key := marked.r.State(), unmarked.r.State(), WatchKey{Topic: "t"}
		if a.Fingerprint() != b.Fingerprint() || a.Modified(key) != b.Modified(key) {
			t.Errorf("the declaration has changed the fingerprint or the topic's index")
		}
		if a.FactsModified() != a.Index() || b.FactsModified() != 0 {
			t.Errorf("the facts were modified at %d and %d", a.FactsModified(), b.FactsModified())
		}
	}
}

func TestDeclarationsOutlastTheHistory(t *testing.T) {
	j := currentJournal(t)
	j.send(declare("t", "c"), declare("t", "deleted"), DeleteChannel("t", "deleted"))
	for i := range 2 * history.Kept {
		j.send(declare("other", strconv.Itoa(i)), DeleteChannel("other", strconv.Itoa(i)))
	}
	j.reload()
	if j.send(create(DeclareIfNew, "t", "deleted")); standings(j.r.State(), "t") != "c! deleted" {
		t.Errorf("the channels are %s", standings(j.r.State(), "t"))
	}
}

func TestDeletionsOutlastAnUpgrade(t *testing.T) {
	j := currentJournal(t)
	for _, topic := range []string{"alone", "whole", "expired", "ephemeral"} {
		j.send(CreateChannel(topic, "c"), CreateChannel(topic, "e#ephemeral"))
	}
	j.send(DeleteChannel("alone", "c"), DeleteTopic("whole"), DeleteChannel("ephemeral", "e#ephemeral"),
		Prune("expired").AskedBy(Requester{Caller: history.Expiry}))
	upgraded := restored(t, snapshotWithoutFacts(t, j.r.State())).State()
	if !upgraded.WasDeleted(Name{"alone", "c"}) || !upgraded.WasDeleted(Name{"whole", "c"}) ||
		upgraded.deletedNames.recent.Len() != 2 {
		t.Errorf("%d deleted names are remembered, or the wrong ones", upgraded.deletedNames.recent.Len())
	}
}

func TestMemoryOfDeletedNamesIsBounded(t *testing.T) {
	j := currentJournal(t)
	name := func(i int) Name { return Name{strconv.Itoa(i), "c"} }
	const total = 2*deletedNamesKept + 10
	for batch := range slices.Chunk(make([]int, total), 1000) {
		var changes []Change
		for i := range batch {
			topic := name(int(j.First-2)/2 + i).Topic
			changes = append(changes, CreateChannel(topic, "c"), DeleteTopic(topic))
		}
		j.send(changes...)
	}
	written := snapshot(t, j.r.State())
	j.reload()
	state := j.r.State()
	for i := total - deletedNamesKept; i < total; i++ {
		if !state.WasDeleted(name(i)) {
			t.Fatalf("deletion %d of %d is forgotten", i, total)
		}
	}
	if state.WasDeleted(name(0)) || !bytes.Equal(written, snapshot(t, state)) {
		t.Errorf("the first deletion is remembered, or the snapshot has changed")
	}
	oldest := name(total - deletedNamesKept)
	if j.send(declare(oldest.Topic, "c")); j.r.State().WasDeleted(oldest) || !state.WasDeleted(oldest) {
		t.Errorf("the declaration has not ended the memory, or has changed an earlier state")
	}
}

func TestHistoryShowsTheCallerWithoutItsIntent(t *testing.T) {
	j := currentJournal(t)
	for i, intent := range []Intent{Copy, Declare, DeclareIfNew} {
		j.send(create(intent, "t", strconv.Itoa(i)))
	}
	for _, r := range j.r.State().History(history.Filter{Kind: history.ChannelCreated}) {
		if r.Caller != client.Caller || r.Copied != (r.Channel == "0") {
			t.Errorf("the history shows %+v", r)
		}
	}
	if c := DeleteTopic("t").AskedBy(client.With(DeclareIfNew)); c.By != client {
		t.Errorf("a deletion is asked by %+v", c.By)
	}
	long := Requester{Caller: strings.Repeat("x", 2*maxID)}
	if c := CreateChannel("t", "c").AskedBy(long.With(Declare).With(Copy)); c.By.Intent() != Copy {
		t.Errorf("a long caller has the intent %q", c.By.Intent())
	}
}

func TestDeletedTopicRecordsItsDeclarations(t *testing.T) {
	j := currentJournal(t)
	s := j.identify(nsqd("a"))
	j.send(declare("t", "a"), Register(s, "t", "b"), declare("t", "c"), Register(s, "t", "c"), declare("t", "d"),
		Unregister(s, "t", "d"), DeleteTopic("t"))
	j.reload()
	for wanted, want := range map[Name]string{{"t", ""}: "[a c]", {"t", "b"}: "[]", {"t", "c"}: "[c]"} {
		removal, _ := j.r.State().LastRemoval(wanted, 0)
		var declared []string
		for _, n := range removal.Names {
			if n.Declared {
				declared = append(declared, n.Channel)
			}
		}
		if fmt.Sprint(declared) != want {
			t.Errorf("%v: the declared channels are %v, want %s", wanted, declared, want)
		}
	}
}

// A topic's first channel is stored in the topic, whose size decides its size class.
func TestFactsTakeLittleMemory(t *testing.T) {
	if c, whole := unsafe.Sizeof(channel{}), unsafe.Sizeof(topic{}); c > 64 || whole > 192 {
		t.Errorf("a channel takes %d bytes, and a topic %d", c, whole)
	}
}
