package reference

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	gfm "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"

	"github.com/raftlookupd/raftlookupd/internal/config"
)

// parsedPage is a page that was parsed as GitHub Flavored Markdown.
type parsedPage struct {
	source []byte
	tree   ast.Node
}

func parse(page string) parsedPage {
	source := []byte(page)
	return parsedPage{source, parser.New(parser.WithExtensions(extension.NewGFMParser())).Parse(source)}
}

// walk calls visit for n and for all nodes below it, in the order of the source.
func walk(n ast.Node, visit func(ast.Node)) {
	visit(n)
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		walk(child, visit)
	}
}

// text returns what a reader sees of a node, with single spaces between its words.
func (d parsedPage) text(n ast.Node) string {
	var text strings.Builder
	walk(n, func(n ast.Node) {
		switch n := n.(type) {
		case *ast.Text:
			text.WriteString(n.Value.Value(d.source))
			if n.SoftLineBreak() {
				text.WriteByte(' ')
			}
		case *ast.CodeSpan:
			text.WriteString(n.Value.Value(d.source))
		case *ast.AutoLink:
			text.WriteString(n.Label.Value(d.source))
		case *ast.CodeBlock:
			text.WriteString(" " + n.Value.Str(d.source))
		case ast.BlockNode:
			text.WriteByte(' ')
		}
	})
	return singleSpaced(text.String())
}

func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }

var (
	// intendedHTML matches the only HTML that the pages use: comments and anchors.
	intendedHTML = regexp.MustCompile(`^(?s:<!--.*-->|<a id="[\w-]+">|</a>)\s*$`)
	// formula matches what GitHub, beyond the specification, typesets as mathematics.
	formula = regexp.MustCompile(`(?:^|[\s(])\$[^\s$](?:[^$]*[^\s$])?\$(?:\W|$)`)
)

// faults returns the places that GitHub shows differently from what their source suggests.
func (d parsedPage) faults() []string {
	var faults []string
	walk(d.tree, func(n ast.Node) {
		if fault := d.faultOf(n); fault != "" {
			faults = append(faults, fmt.Sprintf("%d: %s", 1+bytes.Count(d.source[:n.Pos()], []byte("\n")), fault))
		}
	})
	return faults
}

func (d parsedPage) faultOf(n ast.Node) string {
	switch n := n.(type) {
	case *gfm.TableHeader, *gfm.TableRow:
		// The parser pads a short row with cells that have no source, and drops the rest of a long one.
		last := n.LastChild().(*gfm.TableCell).Source()
		if len(last) == 0 {
			return "the row has too few cells"
		}
		if rest, _, _ := bytes.Cut(d.source[last[0].Stop:], []byte("\n")); len(bytes.Trim(rest, " |\r")) > 0 {
			return fmt.Sprintf(`the row has too many cells, and loses %q; write \| for | in a cell`, rest)
		}
	case *ast.Paragraph:
		for _, line := range n.Source() {
			if bytes.HasPrefix(bytes.TrimSpace(line.Bytes(d.source)), []byte("|")) {
				return "this is not a table; its header and the line below must have the same number of cells"
			}
		}
	case *ast.RawHTML:
		return htmlFault(n.Value.Value(d.source))
	case *ast.HTMLBlock:
		return htmlFault(n.Value.Str(d.source))
	case *gfm.Strikethrough:
		return fmt.Sprintf("%q is struck out", d.text(n))
	case *ast.Text:
		// This is the source, in which an escaped character still has its backslash.
		raw := n.Value.Str(d.source)
		if strings.Count(raw, "`") > strings.Count(raw, "\\`") {
			return "a code span is not closed"
		}
		if found := formula.FindString(raw); found != "" {
			return fmt.Sprintf("%q is taken for a formula", found)
		}
	}
	return ""
}

func htmlFault(html string) string {
	if intendedHTML.MatchString(html) {
		return ""
	}
	return fmt.Sprintf("%q is taken for HTML", html)
}

func TestPagesRenderOnGitHub(t *testing.T) {
	for path, page := range readSite(t, func(string, string) {}) {
		for _, fault := range parse(page).faults() {
			t.Errorf("%s:%s", path, fault)
		}
	}
}

func TestRenderingFaultsAreFound(t *testing.T) {
	const header = "| a | b |\n| --- | --- |\n"
	for page, want := range map[string]string{
		header + "| `x\\|y` | z |\n| x |  |\n": "",
		header + "| `x|y` | z |\n":             "3: the row has too many cells",
		header + "| x |  | z |\n":              "3: the row has too many cells",
		header + "| x |\n":                     "3: the row has too few cells",
		header + "| x | y |\nA paragraph.\n":   "4: the row has too few cells",
		header + "\n| x | y |\n":               "4: this is not a table",
		"| a | b | c |\n| --- | --- |\n":       "1: this is not a table",
		"| a |\n| --- | --- |\n":               "1: the row has too few cells",
		"`<name>`, \\<name>, a < b, \\`":       "",
		"<!-- a -->\n\n<a id=\"b\"></a>":       "",
		"a file-<name>":                        `1: "<name>" is taken for HTML`,
		"<name>\n":                             `1: "<name>\n" is taken for HTML`,
		"from ~1~2":                            `1: "1" is struck out`,
		"a `b":                                 "1: a code span is not closed",
		"$A and $B":                            "",
		"in $A/$ or":                           "is taken for a formula",
	} {
		got := strings.Join(parse(page).faults(), "\n")
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%q has the faults %q, want %q", page, got, want)
		}
	}
}

// rows returns the text of the cells of all tables, keyed by the first word of each row.
func (d parsedPage) rows() map[string][]string {
	rows := map[string][]string{}
	walk(d.tree, func(n ast.Node) {
		if n.Kind() != gfm.KindTableRow {
			return
		}
		var cells []string
		for cell := n.FirstChild(); cell != nil; cell = cell.NextSibling() {
			cells = append(cells, d.text(cell))
		}
		first, _, _ := strings.Cut(cells[0], " ")
		rows[first] = cells
	})
	return rows
}

func TestReadersSeeEachFlagsDefaultAndHelp(t *testing.T) {
	rows := parse(write(t)["docs/reference/flags.md"]).rows()
	for _, o := range config.Options() {
		want := []string{strings.TrimSpace("-" + o.Name + " " + o.Arg), cmp.Or(o.Default, "–"), cmp.Or(o.Env, "–"),
			cmp.Or(o.Key, "–"), o.Usage}
		if got := rows["-"+o.Name]; !slices.Equal(got, want) {
			t.Errorf("flags.md shows %q, want %q", got, want)
		}
	}
}

// A help text is written for a terminal, so nothing in it may be taken for markup.
func TestReadersSeeEachCommandsHelp(t *testing.T) {
	page := parse(write(t)["docs/reference/lookupctl.md"])
	shown := page.text(page.tree)
	var check func(*cobra.Command)
	check = func(c *cobra.Command) {
		// The page has no section for a command that only groups others.
		if (!c.HasParent() || !c.HasSubCommands()) && !strings.Contains(shown, singleSpaced(c.Long)) {
			t.Errorf("lookupctl.md does not show the help of %s as it is:\n%s", c.CommandPath(), c.Long)
		}
		for _, below := range c.Commands() {
			check(below)
		}
	}
	check(lookupctl())
}
