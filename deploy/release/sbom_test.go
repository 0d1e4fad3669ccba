package release

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Scanners find Go's advisories under the name stdlib, with a version that has no prefix.
func TestSBOMNamesTheStandardLibrary(t *testing.T) {
	r := Release{Root: root, Out: t.TempDir(), Version: "9.0.0", Targets: []Target{{"linux", "amd64"}}}
	modules, err := r.modules()
	if err != nil {
		t.Fatal(err)
	}
	if err := r.writeSBOM(modules); err != nil {
		t.Fatal(err)
	}
	sbom, err := os.ReadFile(filepath.Join(r.Out, "raftlookupd-9.0.0.cdx.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"name": "stdlib"`, `"purl": "pkg:golang/stdlib@1\.\d`, `"https://go.dev/dl/go1\.`} {
		if !regexp.MustCompile(want).Match(sbom) {
			t.Errorf("the SBOM lacks %s", want)
		}
	}
}
