package manual

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const repoRoot = "../.."

var (
	notInAnchor = regexp.MustCompile(`[^a-z0-9 -]`)
	stepNumber  = regexp.MustCompile(`(?m)^\d+\. `)
)

func anchorOf(heading string) string {
	heading = strings.ToLower(strings.Trim(heading, "# \n"))
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(heading, ""), " ", "-")
}

// codeBlocks returns a page's fenced blocks of one language, by the anchor of their section.
func codeBlocks(page, language string) map[string][]string {
	blocks := map[string][]string{}
	var anchor, indent, current string
	var block strings.Builder
	inside := false
	for line := range strings.Lines(page) {
		before, info, isFence := strings.Cut(strings.TrimSuffix(line, "\n"), "```")
		switch {
		case isFence && !inside:
			inside, indent, current = true, before, info
			block.Reset()
		case isFence:
			inside = false
			if current == language {
				blocks[anchor] = append(blocks[anchor], block.String())
			}
		case inside:
			block.WriteString(strings.TrimPrefix(line, indent))
		case strings.HasPrefix(line, "#"):
			anchor = anchorOf(line)
		}
	}
	return blocks
}

// blocksAt returns the blocks of one language in the section that link points to.
func blocksAt(t *testing.T, link, language string) []string {
	t.Helper()
	page, anchor, _ := strings.Cut(link, "#")
	blocks := codeBlocks(harness.ReadFile(t, filepath.Join(repoRoot, page)), language)[anchor]
	if len(blocks) == 0 {
		t.Fatalf("%s has no %s block", link, language)
	}
	return blocks
}

// steps returns the sh blocks of a section. The caller states how many it runs, so that a block
// cannot be added to the manual without a test.
func steps(t *testing.T, link string, count int) []string {
	t.Helper()
	blocks := blocksAt(t, link, "sh")
	if len(blocks) != count {
		t.Fatalf("%s has %d sh blocks, but the test runs %d", link, len(blocks), count)
	}
	return blocks
}

// step returns the only sh block of a section.
func step(t *testing.T, link string) string {
	t.Helper()
	return steps(t, link, 1)[0]
}

// settingsAt returns the lines that a section tells the operator to add to the service's settings.
func settingsAt(t *testing.T, link string) string {
	t.Helper()
	blocks := blocksAt(t, link, "ini")
	if len(blocks) != 1 {
		t.Fatalf("%s has %d ini blocks, but the test uses one", link, len(blocks))
	}
	return blocks[0]
}

// stepText returns a numbered step of a section, including its blocks, with white space collapsed.
func stepText(t *testing.T, link string, number int) string {
	t.Helper()
	page, anchor, _ := strings.Cut(link, "#")
	for section := range strings.SplitSeq(harness.ReadFile(t, filepath.Join(repoRoot, page)), "\n#") {
		heading, body, _ := strings.Cut(section, "\n")
		if texts := stepNumber.Split(body, -1); anchorOf(heading) == anchor && number < len(texts) {
			return strings.Join(strings.Fields(texts[number]), " ")
		}
	}
	t.Fatalf("%s has no step %d", link, number)
	return ""
}

// quoted returns what the groups of a pattern match in a step's text.
func quoted(t *testing.T, text, pattern string) []string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("nothing matches %q in: %s", pattern, text)
	}
	return match[1:]
}

// replace adapts a block to the site, and fails if the block lacks the text to replace.
func replace(t *testing.T, block string, oldNew ...string) string {
	t.Helper()
	for pair := range slices.Chunk(oldNew, 2) {
		if !strings.Contains(block, pair[0]) {
			t.Fatalf("%q is missing from:\n%s", pair[0], block)
		}
	}
	return strings.NewReplacer(oldNew...).Replace(block)
}

func TestEveryProcedureIsRun(t *testing.T) {
	notRunHere := []string{
		"docs/deploying.md#installing-from-an-archive", // It needs a release archive and a real systemd.
		"docs/deploying.md#container",                  // It needs Docker and a published image.
		// These need a Kubernetes cluster.
		"docs/kubernetes.md#install",
		"docs/kubernetes.md#placement",
		"docs/kubernetes.md#restarting",
		"docs/kubernetes.md#repairing-a-failed-install",
		"docs/kubernetes.md#scaling",
		"docs/kubernetes.md#replacing-a-lost-volume",
	}
	var sources string
	for _, file := range glob(t, "*_test.go") {
		sources += harness.ReadFile(t, file)
	}
	for _, page := range glob(t, repoRoot+"/docs/*.md") {
		for anchor := range codeBlocks(harness.ReadFile(t, page), "sh") {
			link := "docs/" + filepath.Base(page) + "#" + anchor
			call := regexp.MustCompile(`\bsteps?\((\w\.)?t, "` + regexp.QuoteMeta(link) + `"`)
			if !call.MatchString(sources) && !slices.Contains(notRunHere, link) {
				t.Errorf("no test runs the commands in %s", link)
			}
		}
	}
}

func glob(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return files
}
