package findings

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestReplicaWithoutJoin(t *testing.T) {
	for name, c := range map[string]struct {
		without []int
		alone   bool
		reader  bool
		want    []string
	}{
		"all have it, or are too old to tell": {},
		"it is standalone":                    {without: []int{0}, alone: true},
		"it has only a reader":                {without: []int{0}, alone: true, reader: true},
		"one": {without: []int{1},
			want: []string{"warning no_join|r2 runs without -join|restart r2, as|`-join=|-bootstrap-expect=3`"}},
		"two": {without: []int{0, 2}, want: []string{"r1 and r3 run without -join|r1 and r3 one at a time"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := threeVoters()
			for _, member := range c.without {
				f.report(member, func(r *diag.Report) { r.NoJoin = true })
			}
			if c.alone {
				f.Status.Members, f.Links = f.Status.Members[:1], nil
			}
			if c.reader {
				f.join("r2", "reader")
			}
			wantFindings(t, f, c.want...)
		})
	}
}
