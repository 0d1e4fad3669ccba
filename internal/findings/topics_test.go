package findings

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestFindingsStaySmall(t *testing.T) {
	f := threeVoters()
	gone := GoneNsqd{Name: "n1:4150", At: now.Add(-time.Minute)}
	for i := range 20_000 {
		f.Registry.Idle = append(f.Registry.Idle, fmt.Sprint("idle", i))
		gone.Topics = append(gone.Topics, fmt.Sprint("gone", i))
		f.Registry.Unheld = append(f.Registry.Unheld, UnheldChannel{Topic: fmt.Sprint("t", i), Channel: "c"})
		f.Registry.Partial = append(f.Registry.Partial, PartialChannel{Topic: "t", Channel: fmt.Sprint("c", i)})
		f.Registry.Addresses = append(f.Registry.Addresses, WrongNsqd{Name: fmt.Sprint("0.0.0.0:", i)})
	}
	f.Registry.Gone = []GoneNsqd{gone}
	if encoded, err := json.Marshal(Diagnose(f).Findings); err != nil || len(encoded) > 10_000 {
		t.Errorf("%d bytes, error %v", len(encoded), err)
	}
}

func TestDeclaredTopicsRaiseNoAlarm(t *testing.T) {
	f := threeVoters()
	f.Registry.Idle = []string{"orders"}
	s := wantFindings(t, f, "note topic_without_nsqd")
	if s.Summary.Severity != "" || strings.Contains(s.Findings[0].Do, "delete") {
		t.Errorf("%+v", s.Verdict)
	}
}

func TestUnheldChannels(t *testing.T) {
	f := threeVoters()
	f.Registry.Unheld = []UnheldChannel{
		{Topic: "orders", Channel: "-new"},
		{Topic: "orders", Channel: "old", Deleted: true},
	}
	wantFindings(t, f,
		"warning channel_without_nsqd|orders/old|`lookupctl channel delete orders old`",
		"note channel_without_nsqd|`lookupctl channel delete -- orders -new`")
}

func TestDeletedTopicAdvisesRestoringFirst(t *testing.T) {
	f := threeVoters()
	for _, nsqd := range []string{"n1:4151", "n2:4151", "n3:4151"} {
		f.report(0, func(r *diag.Report) { r.Deleted = append(r.Deleted, diag.Deleted{Topic: "orders", Nsqd: nsqd}) })
	}
	do := wantFindings(t, f, "warning deleted_topic|`lookupctl topic undelete orders`").Findings[0].Do
	if !strings.HasPrefix(do, "to undo the deletion") || strings.Count(do, "topic delete --from-nsqds") != 1 {
		t.Errorf("advice: %s", do)
	}
}

func TestSharedNameRaisesNoFinding(t *testing.T) {
	f := threeVoters()
	for i := range f.Status.Members {
		f.Status.Members[i].Addresses.HTTP = "lookup:4161"
		wantFindings(t, f)
	}
	f.Status.Members[0].Addresses.Cluster = "lookup:4162"
	f.Status.Members[1].Addresses.Cluster = "lookup:4162"
	wantFindings(t, f, "problem wrong_address r1,r2|lookup:4162")
}

func TestMigrationIsANote(t *testing.T) {
	f := threeVoters()
	f.Status.Members = f.Status.Members[:2]
	f.Status.Replaces = []string{"10.0.0.3:4161"}
	wantFindings(t, f, "note number_of_voters|1 nsqlookupd left to replace")
}

func TestUndeleteCommand(t *testing.T) {
	for want, got := range map[string]string{
		"lookupctl topic undelete '*' --index 7":        Undelete("*", "", "--index", "7"),
		"lookupctl channel undelete t c":                Undelete("t", "c"),
		"lookupctl channel undelete --index 7 -- -t -c": Undelete("-t", "-c", "--index", "7"),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRetiringTheLastChannelRaisesNoAlarm(t *testing.T) {
	f := threeVoters()
	f.Registry.Bare = []BareTopic{
		{Topic: "busy", Index: 8, At: now.Add(-time.Minute)},
		{Topic: "idle", Channel: "old", Index: 7, At: now.Add(-time.Minute)},
	}
	wantFindings(t, f,
		"warning deleted_topic|`lookupctl topic undelete busy --index 8`",
		"note deleted_topic|`lookupctl channel undelete idle old --index 7`")
}
