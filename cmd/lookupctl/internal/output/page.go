package output

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
)

// Page accumulates the human-readable output of a command.
type Page struct {
	bytes.Buffer
	color bool
	// Width is the width of the terminal. If it is 0, the output may be going to a script, so every
	// table keeps all of its columns and nothing is wrapped.
	Width int
}

// Line adds a line of text.
func (pg *Page) Line(format string, args ...any) {
	pg.WriteString(Sanitize(fmt.Sprintf(format, args...)) + "\n")
}

func (pg *Page) Lines(texts []string) {
	for _, text := range texts {
		pg.Line("%s", text)
	}
}

// factTitleWidth is the width of the title column in the lines that Fact adds.
const factTitleWidth = 11

// Fact adds a labeled line. On a terminal, the text wraps next to the title.
func (pg *Page) Fact(title string, look Style, format string, args ...any) {
	for _, line := range pg.wrap(fmt.Sprintf(format, args...), factTitleWidth+len(gap)) {
		pg.WriteString(pg.render(Cell{fmt.Sprintf("%-*s", factTitleWidth, title), Bold}) + gap +
			pg.render(Cell{line, look}) + "\n")
		title = ""
	}
}

// Paragraph is like line, but wraps the text on a terminal.
func (pg *Page) Paragraph(format string, args ...any) {
	pg.Lines(pg.wrap(fmt.Sprintf(format, args...), 0))
}

// wrap breaks text into lines that fit the terminal, allowing for an indent of the given number of
// columns.
func (pg *Page) wrap(text string, indent int) []string {
	if pg.Width == 0 {
		return []string{text}
	}
	return Wrap(Sanitize(text), pg.Width-indent)
}

// Style is the color or weight of a cell on a terminal.
type Style string

const (
	Plain Style = "\x1b[00m"
	Bold  Style = "\x1b[01m"
	Bad   Style = "\x1b[31m"
	Good  Style = "\x1b[32m"
	reset       = "\x1b[0m"
)

// Cell returns a cell with this style.
func (s Style) Cell(text string) Cell { return Cell{text, s} }

// GoodOrBad returns green for a good value and red for a bad one.
func GoodOrBad(isGood bool) Style {
	if isGood {
		return Good
	}
	return Bad
}

func (pg *Page) render(c Cell) string {
	if !pg.color {
		return Sanitize(c.text)
	}
	return string(c.Style) + Sanitize(c.text) + reset
}

// clause matches text up to the next semicolon that is not part of a command in backticks.
var clause = regexp.MustCompile("(?:`[^`]*`|[^;])+;?")

// Clauses adds a finding's Why field or Do field to the page. On a terminal, each clause starts
// a new line.
func (pg *Page) Clauses(title, text string) {
	if pg.Width == 0 {
		pg.Fact(title, Plain, "%s", text)
		return
	}
	for _, part := range clause.FindAllString(text, -1) {
		pg.Fact(title, Plain, "%s", strings.TrimSpace(part))
		title = ""
	}
}
