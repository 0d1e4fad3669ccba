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
		Kind:     "replica_down",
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
		"             then wait\n" +
		"  Kind       replica_down\n"
	if got := pg.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestAdviceGetsTheConnectionFlags(t *testing.T) {
	p := &program{}
	p.flags.typedAddr, p.flags.credentials.tokenFile = "a", "t"
	for advice, want := range map[string]string{
		"`lookupctl nodes`, or lookupctl topics": "`lookupctl --addr a --token-file t nodes`, or lookupctl topics",
		"`lookupctl --addr b join c`":            "`lookupctl --token-file t --addr b join c`",
		"`lookupctl tls renew`":                  "`lookupctl tls renew`",
		"`lookupctl tls inspect FILE`":           "`lookupctl tls inspect FILE`",
		"`lookupctl tls status`":                 "`lookupctl --addr a --token-file t tls status`",
	} {
		if got := p.withConnectionFlags(advice); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got := p.pastable("lookupctl export"); got != "lookupctl --addr a --token-file t export" {
		t.Errorf("got %s", got)
	}
}
