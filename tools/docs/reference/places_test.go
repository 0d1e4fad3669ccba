package reference

import (
	"errors"
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/config"
)

// document matches the path or URL of a Markdown page.
var document = regexp.MustCompile(`[\w:/.-]+\.md\b`)

// placeless returns the pages that text refers to by a repository path, instead of by URL or
// installed path.
func placeless(text string) []string {
	return slices.DeleteFunc(document.FindAllString(text, -1), func(page string) bool {
		return strings.HasPrefix(page, "https://") || strings.HasPrefix(page, "/usr/share/doc/raftlookupd/")
	})
}

// Readers of a help text or man page may not have a clone of the repository.
func TestHelpLinksWorkWithoutAClone(t *testing.T) {
	texts := map[string]string{}
	for path, text := range write(t) {
		if strings.HasPrefix(path, "docs/man/") {
			texts[path] = strings.ReplaceAll(text, `\-`, "-")
		}
	}
	var help strings.Builder
	if _, err := config.Parse([]string{"-help"}, nil, &help); !errors.Is(err, flag.ErrHelp) {
		t.Fatal(err)
	}
	texts["raftlookupd -help"] = help.String()
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		texts[c.CommandPath()+" --help"] = c.Short + c.Long + c.UsageString()
		for _, below := range c.Commands() {
			visit(below)
		}
	}
	visit(lookupctl())
	for name, text := range texts {
		for _, page := range placeless(text) {
			t.Errorf("%s names %s: give the URL of the page, or leave it out", name, page)
		}
	}
	if len(texts) < 30 {
		t.Errorf("only %d texts were read", len(texts))
	}
}

func TestPlacelessPagesAreFound(t *testing.T) {
	const text = "see pages/a.md, 'B' in (b.md) or ../c-d.md#e, https://example.com/f.md#g and " +
		"/usr/share/doc/raftlookupd/h.md"
	if found := placeless(text); !slices.Equal(found, []string{"pages/a.md", "b.md", "../c-d.md"}) {
		t.Errorf("found %q", found)
	}
}
