package layout

import (
	"os"
	"regexp"
	"testing"
)

// `go install …@version` refuses a module that replaces or excludes others. So go.mod holds
// raft-boltdb at a version that fits without. Newer ones may fit again: then this test goes, with
// the comment in go.mod.
func TestGoModCanBeInstalled(t *testing.T) {
	text, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if found := regexp.MustCompile(`(?m)^(replace|exclude)\b.*`).Find(text); found != nil {
		t.Errorf("go.mod has %q", found)
	}
	if !regexp.MustCompile(`\sgithub.com/hashicorp/raft-boltdb/v2 v2\.3\.0 // \S`).Match(text) {
		t.Error("raft-boltdb is not held at 2.3.0, or go.mod does not say why")
	}
}
