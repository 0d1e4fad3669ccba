package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// flagOrQuoted finds flags in the messages of Validate, and the quoted values, which may look like flags.
var flagOrQuoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|(?:^| )-[a-z]+(?:-[a-z]+)*`)

// asTyped returns the error of Validate with each setting in the form in which the operator has
// given it. The first one in each line has its place too. A setting that is not given looks like
// that one.
func (p *parser) asTyped(err error) error {
	if err == nil {
		return nil
	}
	var lines []error
	for line := range strings.SplitSeq(err.Error(), "\n") {
		var first place
		lines = append(lines, errors.New(flagOrQuoted.ReplaceAllStringFunc(line, func(found string) string {
			name, isFlag := strings.CutPrefix(strings.TrimPrefix(found, " "), "-")
			i := slices.IndexFunc(p.options, func(o option) bool { return o.name == name })
			if !isFlag || i < 0 {
				return found
			}
			blank := found[:len(found)-len(name)-1]
			at, ok := p.given[name]
			switch {
			case first.name == "" && ok:
				first = at
				return blank + at.String()
			case first.name == "":
				first.name = found
			case ok:
				return blank + at.name
			case first.file != "":
				return blank + p.options[i].key()
			case strings.HasPrefix(first.name, envPrefix):
				return blank + p.options[i].env()
			}
			return found
		})))
	}
	return errors.Join(lines...)
}
