package reference

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/tools/docs/httpdoc"
)

const root = "../../.."

var update = flag.Bool("update", false, "write the pages instead of comparing them")

func write(t *testing.T) map[string]string {
	t.Helper()
	pages, err := Pages(root)
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

func TestPagesAreUpToDate(t *testing.T) {
	// This page comes first, because surface.txt is derived from it.
	checkUpToDate(t, metricsPath, metricsPage(t))
	for path, want := range write(t) {
		checkUpToDate(t, path, want)
	}
	description, err := httpdoc.JSON(root)
	if err != nil {
		t.Fatal(err)
	}
	checkUpToDate(t, httpdoc.JSONPath, description)
}

// checkUpToDate compares a committed page with the generated one, after writing it if -update is set.
func checkUpToDate(t *testing.T, path, want string) {
	t.Helper()
	path = filepath.Join(root, filepath.FromSlash(path))
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Errorf("%v: run make docs", err)
	} else if string(got) != want {
		t.Errorf("%s is out of date; run make docs (%s)", path, firstDifference(string(got), want))
	}
}

func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range w {
		if i >= len(g) || g[i] != w[i] {
			return "it should have " + w[i]
		}
	}
	return "it is longer"
}

func TestRejectedFailsForValidFlags(t *testing.T) {
	if row, err := rejectionRow("-log-level=info"); err == nil {
		t.Errorf("no error for a flag that raftlookupd takes, but %q", row)
	}
}

// The template lists the environment variables by hand, so check it against the source.
func TestLookupctlPageHasTheEnvironment(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join(root, "cmd/lookupctl/ctl/*.go"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no sources of lookupctl: %v", err)
	}
	for _, path := range paths {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, asked := range regexp.MustCompile(`getenv\("([A-Z_]{2,})"\)`).FindAllStringSubmatch(string(source), -1) {
			if !strings.Contains(lookupctlText, "- `"+asked[1]+"`:") {
				t.Errorf("lookupctl.tmpl does not say what %s means", asked[1])
			}
		}
	}
}
