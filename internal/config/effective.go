package config

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

// Effective returns the settings as a file for -config, with the place of each. What is not given
// is a comment with the default, so that the file means the same as what it was made from.
func (c *Config) Effective() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# The settings of %s with the place of each. Lines that begin with # have defaults.\n",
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
