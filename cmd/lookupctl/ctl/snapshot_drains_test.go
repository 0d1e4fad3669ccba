package ctl

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// snapshotWithDrains returns a snapshot in which n1 and n2 are drained, the first with a reason.
func snapshotWithDrains(t *testing.T) string {
	changes := []fsm.Change{fsm.OpenReplica("r1"), fsm.CreateChannel("t", "a")}
	for _, name := range []string{"n1", "n2"} {
		info := fsm.ProducerInfo{BroadcastAddress: name, TCPPort: 4150, HTTPPort: 4151}
		changes = append(changes, fsm.OpenSession(info))
	}
	changes = append(changes, fsm.Drain("n1:4151", "bad disk"), fsm.Drain("n2:4151", ""))
	return snapshotAfter(t, changes...)
}

// snapshotAfter returns a snapshot of a registry that has applied the changes of one replica.
func snapshotAfter(t *testing.T, changes ...fsm.Change) string {
	registry := fsm.New()
	var batch []byte
	for _, c := range changes {
		batch = fsm.AppendChange(batch, &c)
	}
	for i, entry := range [][]byte{
		fsm.EncodeCommands(fsm.RaiseFormat(2)),
		fsm.Header{Replica: "id", Incarnation: 1, First: 1}.AppendEntry(nil, len(changes), batch),
	} {
		if o, err := registry.Apply(uint64(i+1), entry); err != nil || o.Err != nil {
			t.Fatal(err, o)
		}
	}
	var body strings.Builder
	if _, err := registry.State().WriteTo(&body); err != nil {
		t.Fatal(err)
	}
	return string(snapshotBytes(t, body.String()))
}

func TestInspectAndRestoreNameTheDrains(t *testing.T) {
	const first, second = "drain n1:4150 --reason 'bad disk'\n", "drain n2:4150\n"
	file := snapshotWithDrains(t)
	a := serve(t, routes{
		"POST /cluster/restore/topics": ok(restoredJSON),
		"GET /cluster/nsqds":           ok(`{"nsqds":[],"drained":[{"producer":"n2:4150"}]}`),
	})
	for command, want := range map[string][2]bool{
		"inspect":                        {true, true},
		"restore --skip-nsqds":           {true, false}, // The cluster has the second drain.
		"restore --dry-run":              {true, false},
		"restore --skip-nsqds --topic t": {false, false},
	} {
		r := &run{stdin: strings.NewReader(file)}
		r.do(t, strings.Fields("--addr "+a.URL+" snapshot "+command+" -")...)
		said := r.stdout.String() + r.stderr.String()
		if r.code != 0 || want != [2]bool{strings.Contains(said, first), strings.Contains(said, second)} {
			t.Errorf("%s: exit code %d:\n%s", command, r.code, said)
		}
	}
}
