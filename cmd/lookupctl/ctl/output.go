package ctl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/mattn/go-isatty"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// show prints the result of a command. With -o json it prints document as one line of JSON.
// Otherwise it prints the text that table writes.
func (p *program) show(document any, table func(*page)) error {
	pg := &page{color: p.color}
	if p.flags.output != "json" {
		table(pg)
		return p.print(pg.Bytes())
	}
	e := json.NewEncoder(pg)
	e.SetEscapeHTML(false)
	if err := e.Encode(document); err != nil {
		return fmt.Errorf("encode output: %w", err)
	}
	return p.print(pg.Bytes())
}

// errOutput wraps a failure to write to stdout.
var errOutput = errors.New("write output")

func (p *program) print(b []byte) error {
	if _, err := p.stdout.Write(b); err != nil {
		return fmt.Errorf("%w: %w", errOutput, err)
	}
	return nil
}

// progress starts a goroutine that prints the result of line on stderr every progressEvery. Calling
// stop ends the goroutine and waits for it.
func (p *program) progress(line func() string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var routine sync.WaitGroup
	routine.Go(func() {
		for await.Sleep(ctx, p.progressEvery) {
			p.note("%s", line())
		}
	})
	return func() {
		cancel()
		routine.Wait()
	}
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// page accumulates the human-readable output of a command.
type page struct {
	bytes.Buffer
	color bool
}

// line adds a line of text.
func (pg *page) line(format string, args ...any) {
	pg.WriteString(sanitize(fmt.Sprintf(format, args...)) + "\n")
}

func (pg *page) lines(texts []string) {
	for _, text := range texts {
		pg.line("%s", text)
	}
}

// fact adds a labeled line. Titles of up to 11 characters line up.
func (pg *page) fact(title string, look style, format string, args ...any) {
	pg.WriteString(pg.render(cell{fmt.Sprintf("%-11s", title), bold}) + gap +
		pg.render(cell{fmt.Sprintf(format, args...), look}) + "\n")
}

// gap separates two columns.
const gap = "  "

// maxColumn is the maximum width of a column, in characters. A longer cell shifts the rest of its
// own row instead of widening the column.
const maxColumn = 80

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

// cell is one field of a table.
type cell struct {
	text  string
	style style
}

// style is the color or weight of a cell on a terminal.
type style string

const (
	plain style = "\x1b[00m"
	bold  style = "\x1b[01m"
	bad   style = "\x1b[31m"
	good  style = "\x1b[32m"
	reset       = "\x1b[0m"
)

func (pg *page) render(c cell) string {
	if !pg.color {
		return sanitize(c.text)
	}
	return string(c.style) + sanitize(c.text) + reset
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

// maxLine is the length in bytes at which sanitize truncates a string.
const maxLine = 2000

// sanitize makes an untrusted string safe to print on a terminal. It replaces line breaks and
// control characters, and truncates the string to maxLine.
func sanitize(text string) string {
	cut := len(text) > maxLine
	if cut {
		text = strings.ToValidUTF8(text[:maxLine], "")
	}
	text = strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case !unicode.IsPrint(r):
			return '?'
		}
		return r
	}, text)
	if cut {
		text += "…"
	}
	return text
}

// typeable filters completion candidates, which shells print verbatim. It drops names that are too
// long or contain control characters.
func typeable(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return sanitize(name) != name })
}

// orDash returns the text, or "-" if it is empty.
func orDash[S ~string](text S) string { return cmp.Or(string(text), "-") }

// humanDuration formats a duration as 3m12s, or as 41d16h if it is at least a day.
func humanDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= day:
		return fmt.Sprintf("%dd%02dh", d/day, d%day/time.Hour)
	case d >= time.Second:
		return d.Truncate(time.Second).String()
	}
	return max(0, d.Truncate(time.Millisecond)).String()
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// humanBytes formats a size in powers of 1024.
func humanBytes(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d B", n)
	}
	value, units := float64(n)/unit, "KMGTPE"
	for value >= unit && len(units) > 1 {
		value, units = value/unit, units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", value, units[0])
}

// wrap breaks text at spaces into lines of at most width characters. It never breaks a word or a
// command in backquotes, so that commands can be copied, and such a line may be longer.
func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for _, word := range wordPattern.FindAllString(text, -1) {
		if line != "" && utf8.RuneCountInString(line+word) > width {
			lines = append(lines, line)
			line, word = "", strings.TrimLeft(word, " ")
		}
		line += word
	}
	return append(lines, line)
}

// wordPattern matches a word with the spaces before it. A quoted command counts as one word.
var wordPattern = regexp.MustCompile(" *(?:`[^`]*`|'lookupctl [^']*'|[^ ])+")
