package config

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

// Effective returns the settings as a -config file, noting the source of each. Settings that were
// not given are commented out, so that copying the file to another machine does not override that
// machine's defaults.
func (c *Config) Effective() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# The settings of %s and the source of each. Commented-out lines show defaults.\n",
		version.String(program))
	group := ""
	for _, o := range options() {
		if _, none := o.field.(ignored); none {
			continue
		}
		if o.group != group {
			group = o.group
			b.WriteString("\n##### " + group + "\n")
		}
		line := o.key() + " = " + o.field.show(c)
		if at, ok := c.given[o.name]; ok {
			fmt.Fprintf(&b, "%s # %s\n", line, strings.Map(printable, at.String()))
		} else {
			fmt.Fprintf(&b, "# %s\n", line)
		}
	}
	return b.String()
}

func printable(r rune) rune {
	if unicode.IsControl(r) {
		return '?'
	}
	return r
}
