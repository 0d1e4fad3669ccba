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

	"github.com/raftlookupd/raftlookupd/internal/files/textfile"
	"github.com/raftlookupd/raftlookupd/internal/files/tomltext"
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
		if o := p.options[i]; o.computed == "" || value != "" {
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

// addForeign appends an unknown key to the list of ignored keys. Such keys cause only a warning,
// because nsqlookupd ignores them too. However, a key that looks like a misspelling of one of
// raftlookupd's own settings is an error, because it may be a security setting.
func (p *parser) addForeign(foreign []string, at place, value any) []string {
	o, near := p.closestOption(at.name)
	if _, table := value.(map[string]any); table {
		// Tables are checked by checkTable.
		near = false
	} else if !near {
		p.noteSlip(at, p.paraphrasedBy(at.name))
	}
	switch {
	case near && !o.sharedWithNsqlookupd():
		p.fail("%s: did you mean %s?", at, o.key())
		return foreign
	case len(foreign) == maxIgnoredKeys:
		return append(foreign, "…")
	case len(foreign) > maxIgnoredKeys:
		return foreign
	}
	name := fmt.Sprintf("%s (line %d)", at.name, at.line)
	if near {
		name = fmt.Sprintf("%s (line %d; did you mean %s?)", at.name, at.line, o.key())
	}
	return append(foreign, name)
}

// noteSlip records an unknown key that may be a misspelling of one of the candidates.
func (p *parser) noteSlip(at place, candidates []option) {
	candidates = slices.DeleteFunc(candidates, func(o option) bool { return !o.inFile() })
	p.slips = append(p.slips, slip{at: at, candidates: candidates, spell: option.key})
}

// checkTable rejects a setting inside a TOML table, where it would have no effect. Settings that
// nsqlookupd or nsqd also have are allowed, because the table may be meant for those programs.
func (p *parser) checkTable(f settingsFile, key toml.Key) {
	last := strings.ReplaceAll(key[len(key)-1], "-", "_")
	for _, o := range p.options {
		ours := !o.sharedWithNsqlookupd() && !o.sharedWithNsqd() && strings.Contains(last, "_")
		if o.inFile() && last == o.key() && (ours || key[0] == program) ||
			strings.Join(key, "_") == o.key() && !o.sharedWithNsqlookupd() {
			p.fail("%s: has no effect in the table [%s]: write %s = … above the first table",
				f.place(key[len(key)-1]), key[0], o.key())
			return
		}
	}

	at := f.place(key[len(key)-1])
	at.name = key.String()
	switch table := strings.ToLower(key[0]); {
	case table == "entry" && last == "may":
		// This looks like the contents of an auth file.
		p.noteSlip(at, []option{p.option("auth-file")})
	case strings.Contains(table, "nsq") && !strings.Contains(table, "lookupd"):
		// The table belongs to another of NSQ's programs.
	default:
		candidates := p.paraphrasedBy(strings.TrimPrefix(at.name, "nsqlookupd."))
		if len(candidates) == 0 {
			candidates = p.renamedBy(last)
		}
		p.noteSlip(at, slices.DeleteFunc(candidates, func(o option) bool { return !o.protects() }))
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
		case strings.HasPrefix(strings.TrimSpace(f.text), "{"):
			what = "this looks like JSON, but the file must be TOML"
		case parts[2] == ":":
			what = "this looks like YAML, but the file must be TOML"
		case parts[2] == "=":
			what = "TOML needs quotes around this value"
		}
		value := strings.Trim(parts[3], "\"'“”\u00a0 ")
		if _, err := strconv.Atoi(value); err != nil && value != "true" && value != "false" &&
			!strings.HasPrefix(value, "[") {
			value = strconv.Quote(value)
		}
		return fmt.Errorf("%s, line %d: %s: write %s = %s",
			f.path, at+i, what, strings.ReplaceAll(parts[1], "-", "_"), value)
	}
	return fmt.Errorf("%s, line %d: invalid TOML: %s", f.path, at, wrong.Message)
}
