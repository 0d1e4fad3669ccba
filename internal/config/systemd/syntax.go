package systemd

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// physicalLine is a line of a unit file, with its indentation but without a continuing backslash.
type physicalLine struct {
	number int
	text   string
}

func (l physicalLine) indentation() int { return len(l.text) - len(strings.TrimLeft(l.text, blanks)) }

// logicalLine is a line followed by the lines that continue it. It is never empty.
type logicalLine []physicalLine

func (l logicalLine) number() int { return l[0].number }

func (l logicalLine) text() string {
	var parts []string
	for _, line := range l {
		parts = append(parts, strings.TrimLeft(line.text, blanks))
	}
	return strings.Trim(strings.Join(parts, " "), blanks)
}

// joinLines returns the lines of a unit file, without its comments. It also returns the number of the
// first physical line among them that is not UTF-8, or 0.
func joinLines(content string) (lines []logicalLine, invalidLine int) {
	var sawMark, continued bool
	for i, text := range strings.Split(content, "\n") {
		text = strings.TrimSuffix(text, "\r")
		if !sawMark {
			text, sawMark = strings.CutPrefix(text, byteOrderMark)
		}
		if isComment(strings.TrimSpace(text)) {
			continue
		}
		if invalidLine == 0 && !utf8.ValidString(text) {
			invalidLine = i + 1
		}
		if !continued {
			lines = append(lines, nil)
		}
		if continued = continues(text); continued {
			text = strings.TrimSuffix(text, `\`)
		}
		last := len(lines) - 1
		lines[last] = append(lines[last], physicalLine{number: i + 1, text: text})
	}
	return lines, invalidLine
}

// continues reports whether a line ends in a backslash that is not itself escaped.
func continues(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }

func isComment(line string) bool { return strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") }

// cutDirective splits a line of the form Key=value.
func cutDirective(text string) (key, value string, assigns bool) {
	key, value, assigns = strings.Cut(text, "=")
	return strings.Trim(key, blanks), strings.TrimSpace(value), assigns
}

// splitWords splits text at white space, except where that is quoted or follows a backslash.
func splitWords(text string) []string {
	words, _ := scanWords(text)
	return words
}

// scanWords is like splitWords, and also reports whether the last word is complete. A word with an
// unclosed quote or a final backslash is not, and is left out.
func scanWords(text string) (words []string, complete bool) {
	var word []rune // nil between words
	var quote rune
	escaped := false
	for _, r := range text + " " {
		if word == nil && !unicode.IsSpace(r) {
			word = []rune{}
		}
		switch {
		case escaped:
			word, escaped = append(word, r), false
		case r == '\\':
			escaped = true
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote != 0 || !unicode.IsSpace(r):
			word = append(word, r)
		case word != nil:
			words, word = append(words, string(word)), nil
		}
	}
	return words, word == nil
}
