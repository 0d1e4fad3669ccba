package reference

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/tools/docs/httpdoc"
)

// surfacePath is the list of everything that programs, scripts and files can rely on, one item per
// line. It leaves package discovery to scripts/api-check.sh.
const surfacePath = "docs/reference/surface.txt"

const metricsPath = "docs/reference/metrics.md"

const surfaceHead = `# The public interface that programs, scripts and files can rely on, one item per line.
# "make docs" adds new items, and a test fails if the code lacks one. To remove an item on purpose, delete its line.
`

// surface lists the current public interface. pages holds the result of Pages. The other
// pages are read from the root directory, and other tests keep them in sync with the code.
func surface(root string, pages map[string]string) ([]string, error) {
	lines := append(settings(), commands(lookupctl())...)
	for _, p := range []struct{ path, program string }{{"docs/reference/flags.md", "raftlookupd"},
		{"docs/reference/lookupctl.md", "lookupctl"}} {
		lines = append(lines, listed(pages[p.path], p.program)...)
	}
	for path, read := range map[string]func(page string) []string{
		"docs/reference/json.md": documents,
		metricsPath:              metrics,
	} {
		page, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return nil, err
		}
		lines = append(lines, read(string(page))...)
	}
	description, err := httpdoc.Load(root)
	if err != nil {
		return nil, err
	}
	lines = append(lines, description.Surface()...)
	slices.Sort(lines)
	return slices.Compact(lines), nil
}

// surfacePage returns the committed list merged with any new items.
func surfacePage(root string, pages map[string]string) (string, error) {
	lines, err := surface(root, pages)
	if err != nil {
		return "", err
	}
	committed, err := committedSurface(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	lines = append(lines, committed...)
	slices.Sort(lines)
	return surfaceHead + strings.Join(slices.Compact(lines), "\n") + "\n", nil
}

func committedSurface(root string) ([]string, error) {
	page, err := os.ReadFile(filepath.Join(root, surfacePath))
	return slices.DeleteFunc(strings.Split(string(page), "\n"), func(line string) bool {
		return line == "" || line[0] == '#'
	}), err
}

// settings lists raftlookupd's flags with their environment variables, file keys and defaults. It
// skips defaults that are described in words, because those depend on the machine.
func settings() []string {
	var lines []string
	for _, o := range config.Options() {
		lines = append(lines, "raftlookupd -"+o.Name)
		if o.Default != "" && !strings.Contains(strings.Trim(o.Default, `"[] `), " ") {
			lines = append(lines, "raftlookupd -"+o.Name+" is by default "+o.Default)
		}
		if o.Env != "" {
			lines = append(lines, "raftlookupd variable "+o.Env)
		}
		if o.Key != "" {
			lines = append(lines, "raftlookupd key "+o.Key)
		}
	}
	for _, use := range config.Commands() {
		lines = append(lines, strings.Join(strings.Fields(use.Line)[:2], " "))
	}
	return lines
}

// commands lists a lookupctl command and its subcommands, with their flags.
func commands(c *cobra.Command) []string {
	lines := []string{c.CommandPath()}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		name := c.CommandPath() + " --" + f.Name
		lines = append(lines, name)
		if f.Shorthand != "" {
			lines = append(lines, c.CommandPath()+" -"+f.Shorthand)
		}
		if !slices.Contains([]string{"", "[]", "false"}, f.DefValue) {
			lines = append(lines, name+" is by default "+f.DefValue)
		}
	})
	for _, below := range c.Commands() {
		lines = append(lines, commands(below)...)
	}
	return lines
}

var listItem = regexp.MustCompile("(?m)^- `([0-9A-Z_]+)`:")

// listed extracts the exit codes and environment variables from the bulleted lists in a page.
func listed(page, program string) []string {
	var lines []string
	for _, item := range listItem.FindAllStringSubmatch(page, -1) {
		kind := "variable"
		if item[1][0] <= '9' {
			kind = "exit code"
		}
		lines = append(lines, program+" "+kind+" "+item[1])
	}
	return lines
}

// tableRow is a row of a table in a page.
type tableRow struct {
	// The field named first is the title of the table's first column.
	first string
	cells []string
}

// tables returns the rows of all tables in a page, with backquotes removed.
func tables(page string) []tableRow {
	var rows []tableRow
	var is tableRow
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "|") {
			is.first = ""
			continue
		}
		cells := strings.Split(strings.ReplaceAll(strings.Trim(line, "|"), "`", ""), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		switch {
		case is.first == "":
			is.first = cells[0]
		case cells[0] != "---":
			rows = append(rows, tableRow{is.first, cells})
		}
	}
	return rows
}

// documents lists the fields that each lookupctl command prints with -o json.
func documents(page string) []string {
	types := map[string]reflect.Type{"status": reflect.TypeFor[api.Status]()}
	for _, value := range ctl.Documents() {
		types[strings.ToLower(reflect.TypeOf(value).Name())] = reflect.TypeOf(value)
	}
	lines := fieldsOf(types["status"], "lookupctl status -o json ")
	for _, r := range tables(page) {
		if r.first != "command" {
			continue
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(r.cells[1], "["), "]")
		is := types[strings.ToLower(name)]
		for command := range strings.SplitSeq(r.cells[0], ", ") {
			lines = append(lines, fieldsOf(is, command+" -o json ")...)
		}
	}
	return lines
}

// fieldsOf lists the fields in a type's JSON encoding, with their types.
func fieldsOf(is reflect.Type, path string) []string {
	switch {
	case is.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return []string{path + ": text"}
	case is.Implements(reflect.TypeFor[json.Marshaler]()):
		return []string{path + ": JSON"}
	}
	switch is.Kind() {
	case reflect.Pointer:
		return fieldsOf(is.Elem(), path)
	case reflect.Slice:
		return append([]string{path + ": list"}, fieldsOf(is.Elem(), path+"[]")...)
	case reflect.Map:
		return append([]string{path + ": object"}, fieldsOf(is.Elem(), path+".*")...)
	case reflect.Struct:
		var lines []string
		for f := range is.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if f.Anonymous && name == "" {
				lines = append(lines, fieldsOf(f.Type, path)...)
			} else if name != "-" && f.IsExported() {
				lines = append(lines, fieldsOf(f.Type, strings.Replace(path+"."+cmp.Or(name, f.Name), " .", " ", 1))...)
			}
		}
		return lines
	case reflect.String:
		return []string{path + ": text"}
	case reflect.Bool:
		return []string{path + ": true or false"}
	}
	return []string{path + ": number"}
}

// metrics returns the project's own metrics with their labels.
func metrics(page string) []string {
	var lines []string
	for _, r := range tables(page) {
		if r.first != "metric" || !strings.HasPrefix(r.cells[0], "raftlookupd_") {
			continue
		}
		lines = append(lines, "metric "+r.cells[0])
		for _, label := range strings.FieldsFunc(r.cells[1], func(c rune) bool { return c == ' ' || c == ',' }) {
			lines = append(lines, "metric "+r.cells[0]+" label "+label)
		}
	}
	return lines
}
