package ctl

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode"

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

// warn prints warnings about input files on stderr.
func (p *program) warn(warnings ...string) {
	for _, warning := range warnings {
		p.note("lookupctl: warning: %s", warning)
	}
}

// note prints a progress message on stderr.
func (p *program) note(format string, args ...any) {
	_, _ = fmt.Fprintln(p.stderr, sanitize(fmt.Sprintf(format, args...)))
}

// goodOrBad returns green for a good value and red for a bad one.
func goodOrBad(isGood bool) style {
	if isGood {
		return good
	}
	return bad
}
