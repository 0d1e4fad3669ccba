package output

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// gap separates two columns.
const gap = "  "

// maxColumn is the maximum width of a column, in characters. A longer cell shifts the rest of its
// own row instead of widening the column.
const maxColumn = 80

// Cell is one field of a table.
type Cell struct {
	text  string
	Style Style
}

// Head returns the header row of a table.
func Head(names ...string) []Cell { return styled(Bold, names) }

func Cells(texts ...string) []Cell { return styled(Plain, texts) }

func styled(look Style, texts []string) []Cell {
	row := make([]Cell, len(texts))
	for i, text := range texts {
		row[i] = Cell{text, look}
	}
	return row
}

// Table adds rows with aligned columns. The first row is the header.
//
// On a terminal, Table omits empty columns and fits the other columns into the available width.
// Cells are wrapped at spaces. If that is not enough, the optional columns are hidden, in the order
// given. A table that is still too wide is printed as one block per row. No value is ever truncated
// to fit.
func (pg *Page) Table(rows [][]Cell, optional ...string) {
	if pg.Width == 0 {
		pg.grid(rows)
		return
	}
	rows = dropColumns(rows, func(i int) bool {
		return len(rows) > 1 && !slices.ContainsFunc(rows[1:], func(row []Cell) bool { return row[i].text != "-" })
	})
	narrowed, hidden := rows, []string{}
	widths, fits := fitColumns(narrowed, pg.Width)
	for _, name := range optional {
		if i := slices.IndexFunc(narrowed[0], func(c Cell) bool { return c.text == name }); !fits && i >= 0 {
			narrowed = dropColumns(narrowed, func(column int) bool { return column == i })
			hidden = append(hidden, name)
			widths, fits = fitColumns(narrowed, pg.Width)
		}
	}
	if !fits {
		pg.addBlocks(rows)
		return
	}
	pg.grid(wrapRows(narrowed, widths))
	if len(hidden) > 0 {
		pg.Paragraph("(Hidden to fit: %s. Pipe to cat to see all.)", strings.Join(hidden, ", "))
	}
}

// grid adds rows without wrapping them, and pads each cell to the width of its column.
func (pg *Page) grid(rows [][]Cell) {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			if width := textWidth(c.text); width <= maxColumn {
				widths[i] = max(widths[i], width)
			}
		}
	}
	for _, row := range rows {
		for i, c := range row {
			pg.WriteString(pg.render(c))
			if i < len(row)-1 {
				pg.WriteString(strings.Repeat(" ", max(0, widths[i]-textWidth(c.text))) + gap)
			}
		}
		pg.WriteString("\n")
	}
}

// addBlocks adds each row as a list of labeled values, with the labels taken from the header.
func (pg *Page) addBlocks(rows [][]Cell) {
	for n, row := range rows[1:] {
		if n > 0 {
			pg.Line("")
		}
		var pairs [][]Cell
		for i, c := range row {
			pairs = append(pairs, []Cell{rows[0][i], c})
		}
		pg.Pairs(pairs)
	}
}

// Pairs adds rows that consist of a label and a value. On a terminal, the values wrap.
func (pg *Page) Pairs(rows [][]Cell) {
	if pg.Width > 0 {
		labelWidth := 0
		for _, row := range rows {
			labelWidth = max(labelWidth, textWidth(row[0].text))
		}
		rows = wrapRows(rows, []int{labelWidth, pg.Width - labelWidth - len(gap)})
	}
	pg.grid(rows)
}

// dropColumns returns a copy of the rows without the columns for which shouldDrop returns true.
func dropColumns(rows [][]Cell, shouldDrop func(column int) bool) [][]Cell {
	kept := make([][]Cell, len(rows))
	for i := range rows[0] {
		if !shouldDrop(i) {
			for n, row := range rows {
				kept[n] = append(kept[n], row[i])
			}
		}
	}
	return kept
}

// minWrapWidth is the minimum width to which a column is wrapped. A narrower column is hard to
// read.
const minWrapWidth = 20

// fitColumns chooses a width for each column by narrowing the widest ones first. It reports whether
// the table then fits into the given total width.
func fitColumns(rows [][]Cell, total int) (widths []int, fits bool) {
	widths = make([]int, len(rows[0]))
	least := make([]int, len(widths))
	for _, row := range rows {
		for i, c := range row {
			widths[i] = max(widths[i], textWidth(c.text))
			for _, line := range Wrap(Sanitize(c.text), minWrapWidth) {
				least[i] = max(least[i], textWidth(line), min(widths[i], minWrapWidth))
			}
		}
	}
	excess := len(gap)*(len(widths)-1) - total
	for _, width := range widths {
		excess += width
	}
	for ; excess > 0; excess-- {
		widest := -1
		for i, width := range widths {
			if width > least[i] && (widest < 0 || width > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			return widths, false
		}
		widths[widest]--
	}
	return widths, true
}

// wrapRows wraps each cell to the width of its column, continuing on additional rows.
func wrapRows(rows [][]Cell, widths []int) [][]Cell {
	var wrapped [][]Cell
	for _, row := range rows {
		first := len(wrapped)
		for i, c := range row {
			for n, line := range Wrap(Sanitize(c.text), min(widths[i], maxColumn)) {
				if first+n == len(wrapped) {
					wrapped = append(wrapped, nil)
				}
				// Pad the continuation row up to this column only, to avoid trailing spaces.
				padding := Cells(make([]string, i-len(wrapped[first+n]))...)
				wrapped[first+n] = append(append(wrapped[first+n], padding...), Cell{line, c.Style})
			}
		}
	}
	return wrapped
}

// textWidth returns the number of characters that text takes up when it is printed.
func textWidth(text string) int { return utf8.RuneCountInString(Sanitize(text)) }
