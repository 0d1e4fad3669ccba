package reference

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"

	"github.com/cpuguy83/go-md2man/v2/md2man"
	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/version"
	"github.com/raftlookupd/raftlookupd/tools/docs/httpdoc"
	"github.com/raftlookupd/raftlookupd/tools/docs/internal/markdown"
)

var (
	//go:embed raftlookupd.tmpl
	raftlookupdText string
	//go:embed lookupctl.tmpl
	lookupctlText string
)

// Pages returns the generated pages, keyed by their path relative to the repository root. It
// returns an error if a template does not match the code.
func Pages(root string) (map[string]string, error) {
	pages := map[string]string{}
	for _, p := range []struct{ path, text string }{
		{"docs/reference/flags.md", raftlookupdText},
		{"docs/man/raftlookupd.8", raftlookupdText},
		{"docs/reference/lookupctl.md", lookupctlText},
		{"docs/man/lookupctl.1", lookupctlText},
	} {
		isMan := filepath.Ext(p.path) != ".md"
		t, err := template.New(p.path).Funcs(functions(root)).Parse(p.text)
		if err != nil {
			return nil, err
		}
		var page bytes.Buffer
		if err := t.Execute(&page, map[string]any{
			"Man":       isMan,
			"Version":   version.Binary,
			"Lookupctl": lookupctl(),
		}); err != nil {
			return nil, err
		}
		pages[p.path] = page.String()
		if isMan {
			pages[p.path] = manual(page.Bytes())
		}
	}
	description, err := httpdoc.Load(root)
	if err != nil {
		return nil, err
	}
	if pages["docs/reference/http.md"], err = description.Page(); err != nil {
		return nil, err
	}
	list, err := surfacePage(root, pages)
	pages[surfacePath] = list
	return pages, err
}

var section = regexp.MustCompile(`(?m)^\.SH .*`)

// manual converts Markdown to a man page with uppercase section titles. It escapes dashes, because
// some terminals render md2man's plain dashes as typographic hyphens, which breaks copied commands.
func manual(source []byte) string {
	page := section.ReplaceAllFunc(md2man.Render(source), bytes.ToUpper)
	return strings.NewReplacer(`\-`, `\-`, "-", `\-`).Replace(string(page))
}

// lookupctl returns lookupctl's command tree, including the help command that cobra adds at run
// time.
func lookupctl() *cobra.Command {
	root := ctl.New()
	root.InitDefaultHelpCmd()
	return root
}

// functions returns the functions that are available to the templates.
func functions(root string) template.FuncMap {
	return template.FuncMap{
		"options":     config.Options,
		"commands":    config.Commands,
		"examples":    config.Examples,
		"refused":     rejectionRow,
		"flagUsages":  ctl.FlagUsages,
		"emergencies": func() ([]emergency, error) { return emergencies(filepath.Join(root, "docs/README.md")) },
		"help": func(file string) (string, error) {
			return helpText(filepath.Join(root, "cmd/raftlookupd", file))
		},
		"trim":   strings.Trim,
		"escape": markdown.Escape,
		"cell":   markdown.Cell,
	}
}

// emergency is a row of the first table of docs/README.md.
type emergency struct{ Wrong, First string }

var linked = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)

// emergencies returns the rows of the first table in docs/README.md that name a command to run
// first.
func emergencies(path string) ([]emergency, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	_, table, _ := strings.Cut(string(text), "| run first |")
	table, _, _ = strings.Cut(table, "\n\n")
	var found []emergency
	for line := range strings.Lines(table) {
		cells := strings.Split(linked.ReplaceAllString(line, "$1"), " | ")
		if len(cells) == 3 && strings.Contains(cells[1], "`") {
			found = append(found, emergency{strings.TrimPrefix(cells[0], "| "), cells[1]})
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%s has no table of what to run first", path)
	}
	return found, nil
}

// rejectionRow returns a table row with invalid flags and the error that raftlookupd prints for
// them.
func rejectionRow(flags ...string) (string, error) {
	// Pin the two defaults that depend on the machine. They come first so that the example can
	// override them.
	_, err := config.Parse(append([]string{"-name=lookup1", "-broadcast-address=lookup1"}, flags...), nil, io.Discard)
	if err == nil {
		return "", fmt.Errorf("raftlookupd accepts %s, but the template lists it as invalid", flags)
	}
	message := markdown.Escape(strings.ReplaceAll(err.Error(), "\n", "; "))
	return fmt.Sprintf("| `%s` | %s |", markdown.Cell(strings.Join(flags, " ")), markdown.Cell(message)), nil
}

// helpText returns the value of the …Help constant in a file of cmd/raftlookupd.
func helpText(path string) (string, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	_, text, _ := strings.Cut(string(source), "Help = `")
	text, _, found := strings.Cut(text, "`")
	if !found {
		return "", fmt.Errorf("%s has no constant …Help", path)
	}
	return strings.TrimSpace(text), nil
}
