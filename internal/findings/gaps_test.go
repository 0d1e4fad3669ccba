package findings

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func gapOn(nsqd string, channels ...string) Gap {
	return Gap{
		TopicOnNsqd: TopicOnNsqd{Topic: "orders", Nsqd: nsqd + ":4150"},
		HTTPAddress: nsqd + ":4151",
		Channels:    channels,
		Wanted:      len(channels),
		Cause:       Unrepaired,
	}
}

func TestCauseOfAGapThatNoReplicaReports(t *testing.T) {
	for want, modes := range map[string][]diag.RepairMode{
		"report no failure":              {diag.RepairOff, diag.RepairOn},
		"an older release":               {diag.RepairOff, ""},
		"a loopback address":             {diag.RepairLocal},
		"-create-missing-channels=false": {diag.RepairOff},
	} {
		f, g := threeVoters(), gapOn("n1", "audit")
		for i, mode := range modes {
			g.Replicas = append(g.Replicas, f.Status.Members[i].ID)
			f.report(i, func(r *diag.Report) { r.Repair.Mode = mode })
		}
		f.Registry.Gaps = []Gap{g}
		wantFindings(t, f, "warning channel_missing|orders on n1:4150 lacks audit|"+want+"|`lookupctl channel create")

		f.Status.Registry.Overlay = true
		wantFindings(t, f)
	}
}

func TestAdviceForAGapSpreadsNoChannel(t *testing.T) {
	blocked := gapOn("n2", "audit")
	blocked.IsBare, blocked.Cause = true, Blocked
	blocked.Blockers = []string{"own", "old"}
	blocked.Undeclared, blocked.Deleted = blocked.Blockers, []string{"old"}
	f := threeVoters()
	f.Registry.Gaps = []Gap{gapOn("n1", "audit"), blocked}
	s := wantFindings(t, f,
		"warning topic_without_channels|own and old|declare them: `lookupctl channel create orders audit own`|"+
			"`curl -sS -X POST 'http://n2:4151/channel/create?topic=orders&channel=audit'`",
		"warning channel_missing|only if every nsqd")
	for _, found := range s.Findings {
		if strings.Contains(found.Do, "create the channels now") {
			t.Errorf("%s: %s", found.Kind, found.Do)
		}
	}

	// The channels that the command would leave out could not get the backlog.
	blocked.Wanted++
	f.Registry.Gaps = []Gap{blocked}
	if do := wantFindings(t, f, "warning topic_without_channels").Findings[0].Do; strings.Contains(do, "curl") {
		t.Error(do)
	}
}
