// Package markdown escapes the text that the generators put into pages.
package markdown

import "strings"

var markup = strings.NewReplacer(`\`, `\\`, "`", "\\`", "*", `\*`, "<", `\<`, "~", `\~`)

// Escape converts plain text, such as a help text, to Markdown. Lines that are indented as a code
// block stay as they are, because a backslash would be visible there.
func Escape(text string) string {
	var escaped strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "    ") {
			line = markup.Replace(line)
		}
		escaped.WriteString(line)
	}
	return escaped.String()
}

var cellEnds = strings.NewReplacer("|", `\|`, "\n", " ")

// Cell makes Markdown fit into one cell of a table. A pipe would end the cell, even in a code span.
func Cell(text string) string { return cellEnds.Replace(text) }
