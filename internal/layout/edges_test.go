package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	module = "github.com/raftlookupd/raftlookupd"
	root   = "../.."
	helper = "internal/…" // any package below internal without a line in allowed
	// clusterParts means every package below cluster/internal.
	clusterParts = "cluster/internal/…"
)

// allowed returns for each component what it may import from the module. A new component needs a line here.
func allowed() map[string][]string {
	return map[string][]string{
		"cmd/raftlookupd": {"cmd/raftlookupd/daemon", helper},
		"cmd/lookupctl":   {"cmd/lookupctl/ctl", "internal/version"},
		"cmd/lookupctl/ctl": {"internal/api", "internal/auth", "internal/certs", "internal/history",
			"internal/await", "internal/doctor", "internal/findings", "internal/snapfile", "internal/version",
			// it uses only the HTTP interface
			"internal/nsqdapi", "internal/hostaddr", "internal/platform", "internal/files"},
		"cmd/raftlookupd/daemon": {"httpapi", "tcpproto", "cluster", "fsm", helper},
		"httpapi":                {"fsm", helper},
		"tcpproto":               {"fsm", helper},
		"cluster":                {"fsm", "internal/snapfile", clusterParts, helper},
		// From the outside in: none of these packages may import one above it.
		"cluster/internal/membership": {"cluster/internal/journal", "cluster/internal/view",
			"cluster/internal/servers", "cluster/internal/peers", "cluster/internal/wire",
			"cluster/internal/gossip", "cluster/internal/keys",
			"cluster/internal/storage", "fsm", helper},
		"cluster/internal/report": {"cluster/internal/overlay", "cluster/internal/view",
			"cluster/internal/journal", "cluster/internal/peers", "cluster/internal/wire",
			"cluster/internal/storage", "fsm", helper},
		"cluster/internal/reads": {"cluster/internal/journal", "cluster/internal/overlay",
			"cluster/internal/view", "cluster/internal/servers", "cluster/internal/peers",
			"cluster/internal/wire", "fsm", helper},
		"cluster/internal/duties": {"cluster/internal/view", "cluster/internal/servers",
			"cluster/internal/journal", "cluster/internal/peers", "cluster/internal/wire",
			"cluster/internal/gossip", "cluster/internal/keys", "cluster/internal/storage", "fsm", helper},
		"cluster/internal/view": {"cluster/internal/servers", "cluster/internal/peers",
			"cluster/internal/wire", "cluster/internal/gossip", "cluster/internal/keys",
			"cluster/internal/storage", "fsm", helper},
		"cluster/internal/servers": {"cluster/internal/peers", helper},
		"cluster/internal/elections": {"cluster/internal/view", "cluster/internal/servers",
			"cluster/internal/peers", "cluster/internal/wire", helper},
		"cluster/internal/journal": {"cluster/internal/storage", "fsm", helper},
		"cluster/internal/overlay": {"cluster/internal/journal", "fsm", helper},
		"cluster/internal/wire": {"cluster/internal/peers", "cluster/internal/gossip",
			"cluster/internal/keys", "cluster/internal/storage", "fsm", helper},
		"cluster/internal/peers":   {"cluster/internal/gossip", "cluster/internal/storage", helper},
		"cluster/internal/gossip":  {"cluster/internal/keys", helper},
		"cluster/internal/keys":    {"cluster/internal/storage", helper},
		"cluster/internal/storage": {"fsm", helper},
		"fsm":                      {"internal/history"},
		"discovery":                {"internal/files"}, // a library for consumers, which uses only the HTTP interface
		"internal/snapfile":        {},
		"cluster/internal/measure": {"cluster/internal/view", "cluster/internal/journal",
			"cluster/internal/peers", "cluster/internal/wire", "fsm", helper},
		helper:             {helper},
		"internal/testkit": {helper}, // what tests share
	}
}

// forTests returns for each component what its tests may import in addition.
func forTests() map[string][]string {
	return map[string][]string{
		"fsm":                        {helper},
		"cmd/raftlookupd/daemon":     {"discovery"},
		"cmd/lookupctl/ctl":          {helper},
		"cluster/internal/reads":     {"cluster/internal/storage"},
		"cluster/internal/elections": {"cluster/internal/storage"},
	}
}

// goPackage is the output of `go list -json` for a package.
type goPackage struct {
	ImportPath   string
	Dir          string
	Export       string
	GoFiles      []string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

func goList(t *testing.T, args ...string) []goPackage {
	t.Helper()
	const fields = "-json=ImportPath,Dir,Export,GoFiles,Imports,TestImports,XTestImports"
	cmd := exec.Command("go", append([]string{"list", "-e", fields}, args...)...)
	cmd.Dir = root
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list %v: %v\n%s", args, err, stderr.String())
	}
	var packages []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p goPackage
		switch err := decoder.Decode(&p); {
		case errors.Is(err, io.EOF):
			return packages
		case err != nil:
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
}

// component returns the part of the program that a package of the module belongs to.
func component(importPath string) string {
	parts := strings.Split(strings.TrimPrefix(importPath, module+"/"), "/")
	if len(parts) > 2 && parts[0] == "cluster" && parts[1] == "internal" {
		return strings.Join(parts[:3], "/")
	}
	if len(parts) > 1 && (parts[0] == "cmd" || parts[0] == "internal") {
		return parts[0] + "/" + parts[1]
	}
	return parts[0]
}

func badEdges(p goPackage) []string {
	bad := badImports(p.ImportPath, p.Imports, allowed())
	tests := allowed()
	for from := range tests {
		tests[from] = append(tests[from], "internal/testkit")
	}
	for from, more := range forTests() {
		tests[from] = append(tests[from], more...)
	}
	return append(bad, badImports(p.ImportPath, slices.Concat(p.TestImports, p.XTestImports), tests)...)
}

func badImports(from string, imports []string, rules map[string][]string) []string {
	var bad []string
	own := component(from)
	may, known := rules[own]
	if !known && strings.HasPrefix(own, "internal/") {
		may, known = rules[helper], true
	}
	if !known {
		bad = append(bad, fmt.Sprintf("%s: say in allowed() what %s may import", from, own))
	}
	for _, path := range imports {
		if strings.HasPrefix(path, "github.com/nsqio/") {
			bad = append(bad, fmt.Sprintf("%s imports %s: only the modules e2e, bench and examples may", from, path))
		}
		if !strings.HasPrefix(path, module+"/") {
			continue
		}
		to := component(path)
		_, named := rules[to]
		isHelper := strings.HasPrefix(to, "internal/") && !named
		isPart := strings.HasPrefix(to, "cluster/internal/") && slices.Contains(may, clusterParts)
		if to != own && !isPart && !slices.Contains(may, to) && (!isHelper || !slices.Contains(may, helper)) {
			bad = append(bad, fmt.Sprintf("%s must not import %s", from, path))
		}
	}
	return bad
}

func TestImportsPointOneWay(t *testing.T) {
	packages := goList(t, "./...")
	if len(packages) < 5 {
		t.Fatalf("go list finds only %d packages", len(packages))
	}
	for _, p := range packages {
		for _, bad := range badEdges(p) {
			t.Error(bad)
		}
	}
}

func TestRootModuleIsFreeOfNSQ(t *testing.T) {
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("github.com/nsqio/")) {
			t.Errorf("%s mentions github.com/nsqio: only the modules e2e, bench and examples may", name)
		}
	}
}

func TestBadEdgesAreFound(t *testing.T) {
	for _, c := range []struct {
		from, to string
		ok       bool
		inTest   bool
	}{
		{"cmd/raftlookupd", "cmd/raftlookupd/daemon", true, false},
		{"cmd/raftlookupd", "fsm", false, false},
		{"cmd/lookupctl", "internal/version", true, false},
		{"cmd/lookupctl", "cmd/lookupctl/ctl", true, false},
		{"cmd/lookupctl", "cmd/raftlookupd/daemon", false, false},
		{"cmd/raftlookupd", "cmd/lookupctl/ctl", false, false},
		{"cmd/lookupctl/ctl", "internal/snapfile", true, false},
		{"cmd/lookupctl/ctl", "internal/config", false, false},
		{"cmd/lookupctl/ctl", "internal/testkit/eventually", true, true},
		{"cmd/lookupctl/ctl", "internal/testkit/eventually", false, false},
		{"cmd/lookupctl/ctl", "fsm", false, true},
		{"cmd/other", "internal/version", false, false},
		{"cmd/raftlookupd/daemon", "cluster", true, false},
		{"cmd/raftlookupd/daemon/part", "cmd/raftlookupd/daemon", true, false},
		{"internal/config", "internal/version", true, false},
		{"internal/config", "fsm", false, false},
		{"internal/config", "cmd/raftlookupd/daemon", false, false},
		{"tcpproto", "fsm", true, false},
		{"tcpproto", "httpapi", false, false},
		{"tcpproto", "httpapi", false, true},
		{"httpapi", "cluster", false, false},
		{"cluster", "tcpproto", false, false},
		{"cluster", "cluster/internal/journal", true, false},
		{"cluster/internal/journal", "cluster/internal/storage", true, false},
		{"cluster/internal/journal", "cluster/internal/wire", false, false},
		{"cluster/internal/storage", "cluster/internal/journal", false, false},
		{"cluster/internal/duties", "cluster", false, false},
		{"cluster/internal/new", "fsm", false, false},
		{"cluster", "cmd/raftlookupd/daemon", false, true},
		{"fsm", "internal/testkit/eventually", false, false},
		{"fsm", "internal/testkit/eventually", true, true},
		{"fsm", "cluster", false, true},
		{"cluster", "internal/snapfile", true, false},
		{"httpapi", "internal/snapfile", false, false},
		{"internal/snapfile", "fsm", false, true},
		{"internal/snapfile", "internal/version", false, false},
		{"util", "fsm", false, false},
	} {
		p := goPackage{ImportPath: module + "/" + c.from}
		if imports := []string{"fmt", module + "/" + c.to}; c.inTest {
			p.XTestImports = imports
		} else {
			p.Imports = imports
		}
		if bad := badEdges(p); (len(bad) == 0) != c.ok {
			t.Errorf("%s imports %s (in a test: %v): complaints %q", c.from, c.to, c.inTest, bad)
		}
	}
	if badEdges(goPackage{ImportPath: module + "/tcpproto", TestImports: []string{"github.com/nsqio/go-nsq"}}) == nil {
		t.Error("an import of NSQ's code is not found")
	}
}
