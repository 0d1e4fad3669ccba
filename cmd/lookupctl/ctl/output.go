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
	"syscall"
	"unicode"

	"github.com/mattn/go-isatty"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// show prints the result of a command. With -o json, document is printed as one line of JSON.
// Without that option, show prints the text that writeTable writes.
func (p *program) show(document any, writeTable func(*page)) error {
	pg := p.newPage()
	if p.flags.output != "json" {
		writeTable(pg)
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
		p.interruptIfClosed(err)
		return fmt.Errorf("%w: %w", errOutput, err)
	}
	return nil
}

// errClosedPipe is the cause of a command's cancellation once nobody reads its output.
var errClosedPipe = errors.New("closed pipe")

// interruptIfClosed interrupts the command if a write to stdout or stderr has met a closed pipe.
func (p *program) interruptIfClosed(err error) {
	if errors.Is(err, syscall.EPIPE) {
		p.interrupt(errClosedPipe)
	}
}

// progress starts a goroutine that calls progressLine every progressEvery, and prints the result on
// stderr. The returned function stops the goroutine and waits for it to exit.
func (p *program) progress(progressLine func() string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var routine sync.WaitGroup
	routine.Go(func() {
		for await.Sleep(ctx, p.progressEvery) {
			p.note("%s", progressLine())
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

// terminalWidth returns the width of the terminal that w writes to, or 0 if it is unknown.
func terminalWidth(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		return platform.TerminalWidth(f)
	}
	return 0
}

// page accumulates the human-readable output of a command.
type page struct {
	bytes.Buffer
	color bool
	// width is the width of the terminal. If it is 0, the output may be going to a script, so every
	// table keeps all of its columns and nothing is wrapped.
	width int
}

func (p *program) newPage() *page { return &page{color: p.color, width: p.width} }

// line adds a line of text.
func (pg *page) line(format string, args ...any) {
	pg.WriteString(sanitize(fmt.Sprintf(format, args...)) + "\n")
}

func (pg *page) lines(texts []string) {
	for _, text := range texts {
		pg.line("%s", text)
	}
}

// factTitleWidth is the width of the title column in the lines that page.fact adds.
const factTitleWidth = 11

// fact adds a labeled line. On a terminal, the text wraps next to the title.
func (pg *page) fact(title string, look style, format string, args ...any) {
	for _, line := range pg.wrap(fmt.Sprintf(format, args...), factTitleWidth+len(gap)) {
		pg.WriteString(pg.render(cell{fmt.Sprintf("%-*s", factTitleWidth, title), bold}) + gap +
			pg.render(cell{line, look}) + "\n")
		title = ""
	}
}

// paragraph is like line, but wraps the text on a terminal.
func (pg *page) paragraph(format string, args ...any) {
	pg.lines(pg.wrap(fmt.Sprintf(format, args...), 0))
}

// wrap breaks text into lines that fit the terminal, allowing for an indent of the given number of
// columns.
func (pg *page) wrap(text string, indent int) []string {
	if pg.width == 0 {
		return []string{text}
	}
	return wrap(sanitize(text), pg.width-indent)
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

// sanitize makes an untrusted string safe to print on a terminal. sanitize replaces line breaks and
// control characters, and truncates the string to maxLine.
func sanitize(text string) string {
	if len(text) > maxLine {
		text = strings.ToValidUTF8(text[:maxLine], "") + "…"
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case !unicode.IsPrint(r):
			return '?'
		}
		return r
	}, text)
}

// warn prints warnings about input files on stderr.
func (p *program) warn(warnings ...string) {
	for _, warning := range warnings {
		p.note("lookupctl: warning: %s", warning)
	}
}

// note prints a progress message on stderr.
func (p *program) note(format string, args ...any) {
	p.writeStderr(sanitize(fmt.Sprintf(format, args...)))
}

// writeStderr prints sanitized text and a line break.
func (p *program) writeStderr(text string) {
	_, err := fmt.Fprintln(p.stderr, text)
	p.interruptIfClosed(err)
}

// goodOrBad returns green for a good value and red for a bad one.
func goodOrBad(isGood bool) style {
	if isGood {
		return good
	}
	return bad
}
