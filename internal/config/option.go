package config

import "strings"

// option is one row of the options table. The flag, the environment variable, the file key, the
// default, the validation and the documentation of a setting are all derived from its row.
type option struct {
	// name is the flag's name without the dash.
	name  string
	group string
	// arg is the placeholder for the value in the help. It is empty for a boolean flag.
	arg   string
	usage string
	field field
	// preset is the default, written as on a command line. If it is empty, the default is the zero value.
	preset string
	// computedDefault describes a default that depends on the machine or on other settings. Setting
	// such an option to "" in the file selects that default, because nsqlookupd's example file uses
	// "" in the same way.
	computedDefault string
	// checkValue validates the value in isolation, and may be nil. Combinations of settings are
	// checked by Validate.
	checkValue check
	// isCommon marks the flags that the short help describes.
	isCommon bool
	// flagOnly excludes the setting from both the environment and the file. notFile excludes it from the
	// file only.
	flagOnly bool
	notFile  bool
}

func (o option) key() string { return strings.ReplaceAll(o.name, "-", "_") }
func (o option) env() string { return envPrefix + strings.ToUpper(o.key()) }

func (o option) inFile() bool { return !o.flagOnly && !o.notFile }
func (o option) inEnv() bool  { return !o.flagOnly }

// isSwitch reports whether the flag may be given without a value.
func (o option) isSwitch() bool {
	switch o.field.(type) {
	case tlsRequiredField, autoField:
		return true
	}
	return o.arg == ""
}

// needsValue reports whether the option must have a non-empty value. For such an option, an empty
// string counts as unset.
func (o option) needsValue() bool {
	preset := defaults("lookup1")
	shown := o.field.show(&preset)
	return shown != `""` && shown != "[]" && o.name != "log-prefix"
}

func (o option) isPath() bool { return o.arg == "FILE" || o.arg == "DIR" }

// sharedWithNsqlookupd reports whether nsqlookupd also has this setting.
func (o option) sharedWithNsqlookupd() bool {
	return o.group == groupLookup ||
		(o.group == groupGeneral && o.name != "log-format" && o.name != "settings-exit-code")
}

// sharedWithNsqd reports whether nsqd, but not nsqlookupd, has a setting of this name.
func (o option) sharedWithNsqd() bool {
	return o.name == "data-path" || strings.HasPrefix(o.name, "tls-")
}

// Option describes one setting for the generated reference and the man page.
type Option struct {
	// Name is the flag's name without the dash.
	Name  string
	Group string
	// Arg is the placeholder for the value. It is empty for a boolean flag.
	Arg   string
	Usage string
	// Default is the default value, or a description if the default is computed. The field is empty if
	// the default is an empty value or false.
	Default string
	// Env and Key are the environment variable and the file key. Each is empty if there is none.
	Env, Key string
}

// Options returns every setting, in the order in which they are documented.
func Options() []Option {
	preset := Default("")
	var all []Option
	for _, o := range options() {
		d := Option{Name: o.name, Group: o.group, Arg: o.arg, Usage: o.usage, Default: shownDefault(o, &preset)}
		if o.inEnv() {
			d.Env = o.env()
		}
		if o.inFile() {
			d.Key = o.key()
		}
		all = append(all, d)
	}
	return all
}
