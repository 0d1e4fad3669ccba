package daemon

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestAdviceForADamagedDataPath(t *testing.T) {
	saves := []string{" lookupctl --addr URL snapshot save FILE", diag.MoveDataFiles,
		" lookupctl --addr URL snapshot restore --force --topic '*' FILE, and again 30 s later"}
	resyncs := []string{"the other voters are healthy and have a quorum without it", diag.MoveDataFiles,
		"and start it again"}
	for name, c := range map[string]struct {
		servers map[string]bool
		steps   []string
	}{
		"standalone":              {map[string]bool{"me": true}, saves},
		"the voter of a reader":   {map[string]bool{"me": true, "other": false}, saves},
		"the reader of one voter": {map[string]bool{"me": false, "other": true}, resyncs},
		"one of two voters":       {map[string]bool{"me": true, "other": true}, resyncs},
		"without a cluster":       {nil, resyncs},
	} {
		var reported diag.Conditions // It truncates a text that is too long for a report.
		reported.Set(diag.Condition{
			Kind: diag.RestartBlocked,
			Do:   dataPathAdvice(cluster.Inspection{ID: "me", Servers: c.servers}),
		})
		advice := reported.Active()[0].Do
		rest := advice
		for _, step := range c.steps {
			var found bool
			if _, rest, found = strings.Cut(rest, step); !found {
				t.Errorf("%s: %q is missing or out of order in %q", name, step, advice)
			}
		}
	}
}
