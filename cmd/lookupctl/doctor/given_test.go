package doctor

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Of an outsider's findings, doctor adds those about that replica that the cluster has not reported.
func TestFindingsOfAnOutsider(t *testing.T) {
	finding := func(what, kind, where string) Finding {
		return Finding{What: what, Kind: kind, Where: []string{where}}
	}
	outsider := &api.Status{ID: "4", Name: "r4", Role: api.RoleNone}
	outsider.Findings = []Finding{
		finding("repeated", "known", "r4"),
		finding("c", "shared", "r4"),
		finding("d", "new", "r4"),
		finding("hearsay", "other", "r2"),
	}
	c := Cluster{Given: []Given{{Status: outsider}}}
	c.Status.Findings = []Finding{finding("a", "known", "r4"), finding("b", "shared", "r1")}
	var got []string
	for _, f := range c.withOutsiders() {
		got = append(got, f.What)
	}
	if strings.Join(got, " ") != "a b c d" {
		t.Error(got)
	}
}
