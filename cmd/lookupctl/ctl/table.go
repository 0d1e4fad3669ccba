package ctl

import (
	"strings"
	"unicode/utf8"
)

// gap separates two columns.
const gap = "  "

// maxColumn is the maximum width of a column, in characters. A longer cell shifts the rest of its
// own row instead of widening the column.
const maxColumn = 80

// cell is one field of a table.
type cell struct {
	text  string
	style style
}

// head returns the header row of a table.
func head(names ...string) []cell { return styled(bold, names) }

func cells(texts ...string) []cell { return styled(plain, texts) }

func styled(look style, texts []string) []cell {
	row := make([]cell, len(texts))
	for i, text := range texts {
		row[i] = cell{text, look}
	}
	return row
}

// table adds rows with aligned columns.
func (pg *page) table(rows [][]cell) {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			if width := utf8.RuneCountInString(sanitize(c.text)); width <= maxColumn {
				widths[i] = max(widths[i], width)
			}
		}
	}
	for _, row := range rows {
		for i, c := range row {
			pg.WriteString(pg.render(c))
			if i < len(row)-1 {
				pg.WriteString(strings.Repeat(" ", max(0, widths[i]-utf8.RuneCountInString(sanitize(c.text)))) + gap)
			}
		}
		pg.WriteString("\n")
	}
}
