package config

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/raftlookupd/raftlookupd/internal/lib/files/textfile"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/tomltext"
)

// settingsFile is a parsed -config file.
type settingsFile struct {
	path, text string
	values     map[string]any
	// keys lists all keys, including those inside tables.
	keys []toml.Key
	// lines maps the last component of a key to the line on which it first appears.
	lines map[string]int
}

func readFile(path string) (settingsFile, error) {
	f := settingsFile{path: path, lines: map[string]int{}}
	var err error
	if f.text, err = textfile.Read(path, textfile.Limit); err != nil {
		if cause := new(fs.PathError); errors.As(err, &cause) {
			err = cause.Err
		}
		return f, fmt.Errorf("read config file %s: %w", path, err)
	}
	read, err := tomltext.Decode(f.text, &f.values)
	if wrong := (toml.ParseError{}); errors.As(err, &wrong) {
		return f, f.syntax(wrong)
	} else if err != nil {
		return f, fmt.Errorf("%s, %w", path, err)
	}
	f.keys = read.Keys()
	number := 0
	for line := range strings.SplitSeq(f.text, "\n") {
		number++
		if parts := keyAtLineStart.FindStringSubmatch(line); parts != nil && f.lines[parts[1]] == 0 {
			f.lines[parts[1]] = number
		}
	}
	return f, nil
}

// keyAtLineStart matches the key or the table name at the start of a line.
var keyAtLineStart = regexp.MustCompile(`^[ \t[]*["']?([^"'=\].]+?)["']?[ \t]*[]=.]`)

// place returns the location of a key.
func (f settingsFile) place(key string) place { return place{f.path, f.lines[key], key} }

// readSettings returns the settings in a file by option name.
func (p *parser) readSettings(path string) map[string]typed {
	f, err := readFile(path)
	if err != nil {
		p.fail("%w", err)
		return nil
	}
	settings := map[string]typed{}
	seen := map[string]bool{}
	var foreign []string
	for _, key := range f.keys {
		if len(key) > 1 {
			p.checkTable(f, key)
		}
		if seen[key[0]] {
			continue
		}
		seen[key[0]] = true
		at, value := f.place(key[0]), f.values[key[0]]
		underscored := strings.ReplaceAll(key[0], "-", "_")
		_, twice := f.values[underscored]
		i := slices.IndexFunc(p.options, func(o option) bool { return o.inFile() && o.key() == underscored })
		switch {
		case i < 0 || twice && underscored != key[0]:
			foreign = p.addForeign(foreign, at, value)
			continue
		case underscored != key[0]:
			p.warn("%s: taken as %s", at, underscored)
		}
		if o := p.options[i]; o.computedDefault == "" || value != "" {
			settings[o.name] = typed{value, at}
		}
	}
	if len(foreign) > 0 {
		p.warn("%s: ignored, because raftlookupd has no such setting: %s", path, strings.Join(foreign, ", "))
	}
	return settings
}

// maxIgnoredKeys is the maximum number of ignored keys that a warning lists.
const maxIgnoredKeys = 20

// addForeign appends an unknown key to the list of ignored keys. nsqlookupd ignores such keys too.
func (p *parser) addForeign(foreign []string, at place, value any) []string {
	name := fmt.Sprintf("%s (line %d)", at.name, at.line)
	_, table := value.(map[string]any) // checkTable looks at the keys of a table.
	if o, ok := p.guessOption(at.name); ok && !table {
		p.noteSlip(o, value, "%s: did you mean %s?", at, o.key())
		name = fmt.Sprintf("%s (line %d; did you mean %s?)", at.name, at.line, o.key())
	}
	switch {
	case len(foreign) == maxIgnoredKeys:
		return append(foreign, "…")
	case len(foreign) > maxIgnoredKeys:
		return foreign
	}
	return append(foreign, name)
}

// checkTable notes a setting inside a TOML table, where it has no effect. A setting that nsqd also
// has counts only if the table's name refers to raftlookupd or to security, because the table may be
// meant for another program.
func (p *parser) checkTable(f settingsFile, key toml.Key) {
	last := key[len(key)-1]
	at := f.place(last)
	if key[0] == "entry" && last == "may" {
		p.noteSlip(p.option("auth-file"), true, "%s: this looks like an auth file: did you mean auth_file?", at)
		return
	}
	var value any = f.values
	for _, part := range key {
		table, _ := value.(map[string]any)
		value = table[part]
	}
	if _, table := value.(map[string]any); table || value == nil {
		return
	}
	o, ok := p.guessOption(key.String())
	if !ok {
		o, ok = p.guessOption(last)
		ours := o.key() == strings.ReplaceAll(last, "-", "_") && !o.sharedWithNsqd()
		ok = ok && (ours || strings.HasSuffix(key[0], "lookupd"))
	}
	if ok {
		p.noteSlip(o, value, "%s: has no effect in the table [%s]: write %s = … above the first table",
			at, key[0], o.key())
	}
}

// oneSetting matches a name, a separator and a value in TOML, YAML, JSON or command-line syntax.
var oneSetting = regexp.MustCompile(
	`^[ \t{]*-{0,2}["']?([A-Za-z][A-Za-z0-9_-]*)["']?[ \t\x{a0}]*([:=]?)[ \t]*(.*?)[ \t,}]*( #.*)?$`)

// syntax rewrites a TOML syntax error to suggest the corrected line, where possible.
func (f settingsFile) syntax(wrong toml.ParseError) error {
	at := max(wrong.Position.Line, 1)
	for i, line := range strings.Split(f.text, "\n")[at-1:] {
		parts := oneSetting.FindStringSubmatch(line)
		if parts == nil || parts[3] == "" {
			continue
		}
		if _, err := tomltext.Decode(line, new(map[string]any)); err == nil {
			break // This line is valid on its own.
		}
		what := "invalid TOML"
		switch {
		case strings.ContainsRune(line, '\u00a0'):
			what = "the line contains a no-break space"
		case strings.ContainsAny(line, typographicQuotes):
			what = "the line contains typographic quotes"
			parts[3] = strings.NewReplacer("“", `"`, "”", `"`).Replace(parts[3]) // They may be inside a list.
		case strings.HasPrefix(strings.TrimSpace(f.text), "{"):
			what = "this looks like JSON, but the file must be TOML"
		case parts[2] == ":":
			what = "this looks like YAML, but the file must be TOML"
		case parts[2] == "=":
			what = "TOML needs quotes around this value"
		}
		value := strings.Trim(parts[3], anyQuotes+"\u00a0 ")
		if _, err := strconv.Atoi(value); err != nil && value != "true" && value != "false" &&
			!strings.HasPrefix(value, "[") {
			value = strconv.Quote(value)
		}
		return fmt.Errorf("%s, line %d: %s: write %s = %s",
			f.path, at+i, what, strings.ReplaceAll(parts[1], "-", "_"), value)
	}
	return fmt.Errorf("%s, line %d: invalid TOML: %s", f.path, at, wrong.Message)
}
