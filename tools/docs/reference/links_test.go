package reference

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	fenced    = regexp.MustCompile("(?ms)^ *```[^\n]*\n(.*?)^ *```$")
	code      = regexp.MustCompile("(?m)^(?:    |\t).*$|`[^`]*`")
	link      = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	namedSpot = regexp.MustCompile(`<a id="([^"]+)">`)
	noAnchor  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	mentioned = regexp.MustCompile(`\b((?:docs|e2e|bench|examples)/[\w/.-]+\.md(?:#[\w-]+)?)`)
	goTest    = regexp.MustCompile(`\[(Test\w+)\]\((\S+_test\.go)\)`)
	word      = regexp.MustCompile(`[\p{L}\p{N}]+`)
)

// site holds the repository's Markdown files, keyed by their path from the root.
type site map[string]string

// readSite reads the Markdown files, and passes every other text file to other.
func readSite(t *testing.T, other func(path, text string)) site {
	t.Helper()
	s := site{}
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if slices.Contains([]string{".git", "bin", "data", "dist", "rapid"}, d.Name()) {
				return filepath.SkipDir
			}
			return nil
		}
		isPage := filepath.Ext(name) == ".md"
		if !isPage &&
			!slices.Contains([]string{"", ".go", ".tmpl", ".sh", ".toml", ".yml", ".yaml",
				".service", ".default", ".conf", ".cfg", ".env"}, filepath.Ext(name)) {
			return nil
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(root, name)
		if isPage {
			s[filepath.ToSlash(relative)] = string(text)
		} else {
			other(relative, string(text))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// anchors returns the anchors that GitHub generates for a page's headings, and those that the page
// sets itself.
func anchors(text string) []string {
	var all []string
	times := map[string]int{}
	for _, h := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		name := strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(h[1])), ""), " ", "-")
		if times[name]++; times[name] > 1 {
			name = fmt.Sprintf("%s-%d", name, times[name]-1)
		}
		all = append(all, name)
	}
	for _, spot := range namedSpot.FindAllStringSubmatch(text, -1) {
		all = append(all, spot[1])
	}
	return all
}

// links returns a page's links within the repository, as paths from the root with optional anchors.
func (s site) links(page string) []string {
	var all []string
	text := code.ReplaceAllString(fenced.ReplaceAllString(s[page], ""), "")
	for _, l := range link.FindAllStringSubmatch(text, -1) {
		if strings.Contains(l[1], "://") {
			continue
		}
		if file, anchor, _ := strings.Cut(l[1], "#"); file == "" {
			all = append(all, page+"#"+anchor)
		} else {
			all = append(all, path.Join(path.Dir(page), l[1]))
		}
	}
	return all
}

// check returns an error if a link's target does not exist.
func (s site) check(target string) error {
	file, anchor, hasAnchor := strings.Cut(target, "#")
	if _, err := os.Stat(filepath.Join(root, file)); err != nil && s[file] == "" {
		return fmt.Errorf("there is no %s", file)
	}
	if hasAnchor && !slices.Contains(anchors(s[file]), anchor) {
		return fmt.Errorf("%s has no heading #%s", file, anchor)
	}
	return nil
}

// TestLinks also checks the pages that are mentioned in programs, comments and alerts.
func TestLinks(t *testing.T) {
	type mention struct{ in, target string }
	var mentions []mention
	s := readSite(t, func(name, text string) {
		for _, m := range mentioned.FindAllString(text, -1) {
			mentions = append(mentions, mention{name, m})
		}
	})
	for page := range s {
		for _, target := range s.links(page) {
			mentions = append(mentions, mention{page, target})
		}
	}
	for _, m := range mentions {
		if err := s.check(m.target); err != nil {
			t.Errorf("%s: %v", m.in, err)
		}
	}
	for _, named := range goTest.FindAllStringSubmatch(s["README.md"], -1) {
		if text, err := os.ReadFile(filepath.Join(root, named[2])); err != nil ||
			!strings.Contains(string(text), "\nfunc "+named[1]+"(") {
			t.Errorf("README.md: %s has no %s", named[2], named[1])
		}
	}
	if len(mentions) < 300 {
		t.Errorf("only %d links were found", len(mentions))
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	const text = "# A `b`-c: d_e?\n## Twice\n## Twice\n```\n# no heading\n[x](no-link)\n```\n    [x](no-link)\n" +
		"`[x](no-link)` <a id=\"moved\"></a>"
	for target, good := range map[string]bool{
		"#a-b-c-d_e":            true,
		"#twice":                true,
		"#twice-1":              true,
		"#moved":                true,
		"#twice-2":              false,
		"#no-heading":           false,
		"p.md":                  true,
		"../pages/p.md#twice":   true,
		"q.md":                  false,
		"../p.md":               false,
		"../README.md":          true,
		"https://example.com/x": true,
	} {
		s := site{"pages/p.md": text + "\n\n[`a`\nb](" + target + ")"}
		bad := 0
		for _, l := range s.links("pages/p.md") {
			if s.check(l) != nil {
				bad++
			}
		}
		if (bad == 0) != good {
			t.Errorf("%s: %d bad links in %q", target, bad, s.links("pages/p.md"))
		}
	}
}

// far returns the pages that are more than two links away from README.md.
func (s site) far() []string {
	near := map[string]bool{"README.md": true}
	for range 2 {
		for _, page := range slices.Collect(maps.Keys(near)) {
			for _, target := range s.links(page) {
				file, _, _ := strings.Cut(target, "#")
				near[file] = true
			}
		}
	}
	var far []string
	for page := range s {
		if !near[page] {
			far = append(far, page)
		}
	}
	return far
}

func TestEachPageIsWithinTwoLinks(t *testing.T) {
	for _, page := range readSite(t, func(string, string) {}).far() {
		t.Errorf("from README.md, %s is more than two links away: link it in docs/README.md", page)
	}
	s := site{"README.md": "[a](a.md)", "a.md": "[b](b.md)", "b.md": "[c](c.md)", "c.md": ""}
	if far := s.far(); !slices.Equal(far, []string{"c.md"}) {
		t.Errorf("%q are called far", far)
	}
}

// repetitions returns the runs of twenty words that two pages share, ignoring code and headings.
func (s site) repetitions() []string {
	const length = 20
	var all []string
	first := map[string]string{} // the first page on which each run appears
	for _, page := range slices.Sorted(maps.Keys(s)) {
		text := heading.ReplaceAllString(code.ReplaceAllString(fenced.ReplaceAllString(s[page], ""), ""), "")
		words := word.FindAllString(link.ReplaceAllString(text, "]"), -1)
		for i := 0; i+length <= len(words); i++ {
			part := strings.Join(words[i:i+length], " ")
			if other := first[part]; other != "" && other != page {
				all = append(all, fmt.Sprintf("%s and %s: %s", other, page, part))
				i += length
			} else {
				first[part] = page
			}
		}
	}
	return all
}

func TestPagesDoNotRepeatEachOther(t *testing.T) {
	s := readSite(t, func(string, string) {})
	maps.DeleteFunc(s, func(page, _ string) bool {
		return path.Dir(page) != "." && path.Dir(page) != "docs" || page == "CHANGELOG.md"
	})
	for _, r := range s.repetitions() {
		t.Errorf("keep the better copy, and link it: %s", r)
	}
	text := strings.Repeat("a b c d e ", 4)
	if found := (site{"a": text + "x", "b": "y " + text, "c": text[2:]}).repetitions(); len(found) != 1 {
		t.Errorf("found %q", found)
	}
}

// Go code in a document must be an excerpt of an example program. make lint compiles the examples,
// and an end-to-end test runs them.
func TestExcerpts(t *testing.T) {
	trim := regexp.MustCompile(`(?m)^\s+`)
	var examples string
	s := readSite(t, func(name, text string) {
		if strings.HasPrefix(filepath.ToSlash(name), "examples/") {
			examples += trim.ReplaceAllString(text, "")
		}
	})
	found := 0
	for page, text := range s {
		for _, block := range fenced.FindAllStringSubmatch(text, -1) {
			if !strings.HasPrefix(strings.TrimSpace(block[0]), "```go\n") {
				continue
			}
			found++
			if !strings.Contains(examples, trim.ReplaceAllString(block[1], "")) {
				t.Errorf("%s: no example has this:\n%s", page, block[1])
			}
		}
	}
	if found == 0 {
		t.Error("no document has Go code")
	}
}

// The versions that docs/compatibility.md lists must be the ones that the end-to-end tests use.
func TestCompatibilityIsTested(t *testing.T) {
	page := readSite(t, func(string, string) {})["docs/compatibility.md"]
	modules, err := os.ReadFile(root + "/e2e/go.mod")
	if err != nil {
		t.Fatal(err)
	}
	older, err := os.ReadDir(root + "/e2e/internal/oldnsq")
	if err != nil {
		t.Fatal(err)
	}
	version := func(module string) string {
		found := regexp.MustCompile(`\sgithub\.com/nsqio/` + module + ` v(\S+)`).FindSubmatch(modules)
		if found == nil {
			t.Fatalf("e2e/go.mod has no %s", module)
		}
		return string(found[1])
	}
	var releases []string
	for _, d := range older {
		releases = append(releases, d.Name())
	}
	all := strings.Join(append(releases, version("nsq")), ", ")
	for _, row := range []string{
		"| nsqd, nsqadmin | " + all + " |",
		"| nsq_to_file | " + version("nsq") + " |",
		"| go-nsq | " + version("go-nsq") + " |",
		"| nsqlookupd, which it replaces | " + all + " |",
	} {
		if !strings.Contains(page, row) {
			t.Errorf("docs/compatibility.md lacks %q", row)
		}
	}
}
