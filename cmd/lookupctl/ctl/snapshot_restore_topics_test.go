package ctl

import (
	"strings"
	"testing"
)

// A restore of chosen topics must never turn into a whole restore, which deletes topics.
func TestRestoreOfChosenTopicsIsNeverWhole(t *testing.T) {
	path := snapshotFile(t)
	a := serve(t, routes{"POST /cluster/restore": ok(restoredJSON)})
	for topic, code := range map[string]int{"": 2, "a,": 2, "a,b": 1} {
		if r := lookupctl(t, a, "snapshot", "restore", "--topic", topic, path); r.code != code {
			t.Errorf("--topic %q: exit code %d, want %d: %s", topic, r.code, code, r.stderr.String())
		}
	}
	lookupctl(t, a, "snapshot", "restore", "--topic", "*", "--dry-run", path)
	const want = "/cluster/restore/topics?dry_run=false&topic=a&topic=b /cluster/restore/topics?dry_run=true&topic=%2A"
	if got := strings.Join(a.asked("POST"), " "); got != want {
		t.Errorf("posted %q, want %q", got, want)
	}
}

func TestRestoreOfChosenTopicsWarnsOfLostMessages(t *testing.T) {
	const names = `[{"topic":"t","channel":"a"},{"topic":"t","channel":"b"}]`
	hasBoth := `{"topic_name":"t","channels":[{"channel_name":"a"},{"channel_name":"b"}]}`
	for topic, warns := range map[string]bool{`{"topic_name":"t"}`: true, hasBoth: false} {
		a := replicaOf(t, nsqdWith(t, topic).host(), lacksAll)
		a.set("POST /cluster/restore/topics", ok(`{"message":"DONE","created":`+names+`,"channels":`+names+`}`))
		r := lookupctl(t, a, "snapshot", "restore", "--topic", "t", snapshotFile(t))
		if r.code != 0 || !strings.HasPrefix(r.stdout.String(), "+ channel a of topic t\n") ||
			strings.Contains(r.stderr.String(), lostMessages) != warns {
			t.Errorf("%s: exit code %d\n%s%s", topic, r.code, &r.stdout, &r.stderr)
		}
	}
}
