package membership

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
)

// A replica that is waiting for a cluster reports what is missing and what to do.
func TestReasons(t *testing.T) {
	r1 := gossip.Member{Meta: gossip.Meta{Name: "r1", Expect: 3}, Gossip: "10.0.0.1:4163"}
	r2 := gossip.Member{Meta: gossip.Meta{Name: "r2"}, Gossip: "10.0.0.2:4163"}
	reader := gossip.Member{Meta: gossip.Meta{Name: "r3", Expect: 3, Reader: true}}
	seeds := []string{"10.0.0.9:4163"}
	for name, c := range map[string]struct {
		got  string
		want string // "" for nothing
		not  string
	}{
		"too few, though it looks": {missingReplicas([]gossip.Member{r1}, 3, true),
			"1 of 3 replicas found (r1), waiting for 2 more", "-join"},
		"too few, and -join missed": {missingReplicas([]gossip.Member{r1}, 3, false),
			"1 of 3 replicas found (r1), waiting for 2 more; -join is missing", "?"},
		"two names":  {duplicateName([]gossip.Member{r1, r2}), "", "called"},
		"no replica": {duplicateName(nil), "", "called"},
		"one name": {duplicateName([]gossip.Member{r1, r2, r2}),
			"two replicas are called r2 (at 10.0.0.2:4163 and 10.0.0.2:4163): give each a different -name", "r1"},
		"one name on one machine": {duplicateName([]gossip.Member{r2, {Meta: r2.Meta, Gossip: "10.0.0.2:5163"}}),
			"check the ports in -join or lookupctl join (the default is 4163); otherwise give each", "r1"},
		"nobody is there": {nothingToJoin(seeds, nil), "no cluster has been found yet at 10.0.0.9:4163",
			"expect"},
		"nobody is to form one": {nothingToJoin(seeds, []gossip.Member{r2, reader}),
			"r2, r3 and this replica see each other, but none is in a cluster", "has been found"},
		"another forms one": {nothingToJoin(seeds, []gossip.Member{r1, r2}),
			"no cluster has been found yet", "bootstrap"},
		"nobody to look for": {nothingToJoin(nil, nil), "run lookupctl join ADDRESS", "found"},
	} {
		if !strings.Contains(c.got, c.want) || c.want == "" && c.got != "" || strings.Contains(c.got, c.not) {
			t.Errorf("%s: got %q, want a string with %q and without %q", name, c.got, c.want, c.not)
		}
	}
}

func TestAdmissionReason(t *testing.T) {
	for name, c := range map[string]struct {
		response rpc.AdmissionResponse
		want     string
		rejected bool
	}{
		"no leader": {rpc.AdmissionResponse{}, "no leader to add this replica", false},
		"refused": {rpc.AdmissionResponse{Leader: "1", Name: "r1", Rejected: "its name is taken"},
			"r1, the leader of cluster c…, rejects this replica: its name is taken", true},
		"not yet": {rpc.AdmissionResponse{Leader: "1", Name: "r1", Delayed: "a disk hangs"},
			"r1, the leader of cluster c…, has not added this replica yet: a disk hangs", false},
		"nothing is wrong": {rpc.AdmissionResponse{Leader: "1", Name: "r1"}, "as seen", false},
	} {
		if got := admissionReason(c.response, "c", "as seen"); !strings.Contains(got.reason, c.want) ||
			got.rejected != c.rejected {
			t.Errorf("%s: %+v, want %q, refused %v", name, got, c.want, c.rejected)
		}
	}
}

func TestWaitsFor(t *testing.T) {
	for name, c := range map[string]struct {
		replica situation
		want    string // "" for nothing
	}{
		"healthy":   {situation{hasLeader: true}, ""},
		"no leader": {situation{}, ""},
		"catching up": {situation{removed: true, hasLeader: true, catchingUp: true},
			"is receiving its log"},
		"removed": {situation{removed: true, hasLeader: true},
			"was removed from its cluster"},
		"removed, and sees another cluster": {situation{removed: true, seesOther: true},
			"leave first; if its own cluster is gone, merge the clusters"},
		"no leader, and sees another cluster": {situation{cluster: "c", seesOther: true},
			"its own cluster (c…) is gone, merge the clusters"},
		"no leader, and other keys":          {situation{otherKeys: true}, "move the files out of its data path"},
		"other keys, as of one that is back": {situation{otherKeys: true, hasLeader: true}, ""},
		"sees another cluster":               {situation{hasLeader: true, seesOther: true}, ""},
		"sees another cluster that it is to join": {situation{
			hasLeader:  true,
			seesOther:  true,
			joinsOther: "lookupctl join",
		}, "lookupctl join"},
	} {
		if got := c.replica.waitsFor(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// A rejection is logged as an error, and less often than an ordinary reason to wait.
func TestWaitReasonInTheLog(t *testing.T) {
	waits, rejected := waitReason{reason: "x"}, waitReason{reason: "x", rejected: true}
	if waits.level() >= rejected.level() || waits.logEvery() >= rejected.logEvery() {
		t.Errorf("levels %s and %s, every %s and %s",
			waits.level(), rejected.level(), waits.logEvery(), rejected.logEvery())
	}
}
