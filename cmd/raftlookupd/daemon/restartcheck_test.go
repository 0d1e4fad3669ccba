package daemon

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestAdviceForADamagedDataPath(t *testing.T) {
	// Conditions truncates a text that is too long for a report, so the address is a long one.
	const address = "raftlookupd-0.raftlookupd-headless.messaging.svc.cluster.local:4161"
	saves := []string{"`lookupctl --addr https://" + address + " snapshot save FILE`", findings.MoveDataFiles,
		"snapshot restore --force --topic '*' FILE with the same --addr"}
	resyncs := []string{"the other replicas are healthy", findings.MoveDataFiles, "and start it again"}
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
		var reported findings.Conditions
		reported.Set(findings.Condition{
			Kind: findings.RestartBlocked,
			Do:   dataPathAdvice(cluster.Inspection{ID: "me", Servers: c.servers}, address, true),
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
