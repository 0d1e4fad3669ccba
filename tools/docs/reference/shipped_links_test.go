package reference

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// shippedLink matches a page of the manual, by URL or by its path in the repository.
	shippedLink = regexp.MustCompile(`\bdocs/[\w/-]+\.md(?:#[\w-]+)?`)
	// apiLink matches a link in the OpenAPI description, which is relative to docs/reference.
	apiLink = regexp.MustCompile(`\]\(([\w./-]+\.md(?:#[\w-]+)?)\)`)
)

// shippedLinks returns the links to the manual in the programs, alert rules, units and charts of a
// commit. It skips comments in Go files, which no user sees.
func shippedLinks(t *testing.T, commit string) []string {
	t.Helper()
	lines, err := exec.Command("git", "-c", "safe.directory=*", "-C", root, "grep", "-F", ".md", commit, "--",
		"cluster", "cmd", "deploy", "discovery", "examples", "fsm", "httpapi", "internal", "tcpproto",
		":!*.md", ":!*_test.go").Output()
	if err != nil {
		t.Fatalf("search commit %s, which needs a full clone: %v", commit, err)
	}
	var links []string
	for line := range strings.Lines(string(lines)) {
		file, text, _ := strings.Cut(strings.TrimPrefix(line, commit+":"), ":")
		if path.Ext(file) == ".go" && strings.HasPrefix(strings.TrimSpace(text), "//") {
			continue
		}
		links = append(links, shippedLink.FindAllString(text, -1)...)
		if path.Base(file) == "openapi.yaml" {
			for _, found := range apiLink.FindAllStringSubmatch(text, -1) {
				links = append(links, path.Join("docs/reference", found[1]))
			}
		}
	}
	slices.Sort(links)
	return slices.Compact(links)
}

// Installed programs and copied alert rules link to the manual on the main branch, so the links of the last
// release must work. If a section moves, leave its anchor behind, followed by a link to the new place.
func TestShippedLinksStillWork(t *testing.T) {
	releases, err := os.ReadFile(filepath.Join(root, "releases"))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(releases))
	tag, commit := fields[len(fields)-2], fields[len(fields)-1]
	s := readSite(t, func(string, string) {})
	links := shippedLinks(t, commit)
	if len(links) < 40 {
		t.Errorf("only %d links were found", len(links))
	}
	for _, target := range links {
		if err := s.check(target); err != nil {
			t.Errorf("%s links to %s, but %v", tag, target, err)
		}
		page, anchor, _ := strings.Cut(target, "#")
		_, after, moved := strings.Cut(s[page], `<a id="`+anchor+`"></a>`)
		if line, _, _ := strings.Cut(after, "\n"); moved && !link.MatchString(line) {
			t.Errorf("%s links to %s, which does not say where the section has moved", tag, target)
		}
	}
}
