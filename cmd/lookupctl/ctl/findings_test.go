package ctl

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestFindingsWrapWithoutBreakingCommands(t *testing.T) {
	pg := &page{width: 40}
	(&program{}).writeFinding(pg, api.Finding{
		Severity: api.Problem,
		What:     "r3 is down: it exited",
		Why:      "one more voter failure loses quorum",
		Do:       "on r3, run `sudo systemctl restart raftlookupd`; then wait",
	})
	want := "PROBLEM      r3 is down\n" +
		"  Details    it exited\n" +
		"  Impact     one more voter failure\n" +
		"             loses quorum\n" +
		"  Fix        on r3, run\n" +
		"             `sudo systemctl restart raftlookupd`;\n" +
		"             then wait\n"
	if got := pg.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
