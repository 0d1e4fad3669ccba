package ctl

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestFindingsWrapWithoutBreakingCommands(t *testing.T) {
	pg := &output.Page{Width: 40}
	(&program{}).writeFinding(pg, api.Finding{
		Severity: api.Problem,
		What:     "r3 is down: it exited",
		Why:      "one more voter failure loses quorum; hurry",
		Do:       "on r3, run `systemctl stop raftlookupd; reboot`; then wait",
	})
	want := "PROBLEM      r3 is down\n" +
		"  Details    it exited\n" +
		"  Impact     one more voter failure\n" +
		"             loses quorum;\n" +
		"             hurry\n" +
		"  Fix        on r3, run\n" +
		"             `systemctl stop raftlookupd; reboot`;\n" +
		"             then wait\n"
	if got := pg.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
