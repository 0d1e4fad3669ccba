package output

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// Printer writes a command's result to Stdout, and its warnings and progress to Stderr.
type Printer struct {
	Stdout, Stderr io.Writer
	// JSON selects JSON instead of text for the result.
	JSON bool
	// Color is true if Stdout is a terminal that supports colors.
	Color bool
	// Width is the width of the terminal on Stdout, or 0 if there is none.
	Width         int
	ProgressEvery time.Duration
	// OnClosed is called when a write meets a closed pipe.
	OnClosed func()
}

// Show prints the result of a command: the document as one line of JSON, or else the text that
// writeTable writes.
func (p *Printer) Show(document any, writeTable func(*Page)) error {
	pg := p.NewPage()
	if !p.JSON {
		writeTable(pg)
		return p.Print(pg.Bytes())
	}
	e := json.NewEncoder(pg)
	e.SetEscapeHTML(false)
	if err := e.Encode(document); err != nil {
		return fmt.Errorf("encode output: %w", err)
	}
	return p.Print(pg.Bytes())
}

// ErrWrite wraps a failure to write to stdout.
var ErrWrite = errors.New("write output")

func (p *Printer) Print(b []byte) error {
	if _, err := p.Stdout.Write(b); err != nil {
		p.noticeClosed(err)
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	return nil
}

// noticeClosed calls OnClosed if a write to stdout or stderr has met a closed pipe.
func (p *Printer) noticeClosed(err error) {
	if errors.Is(err, syscall.EPIPE) {
		p.OnClosed()
	}
}

// Progress starts a goroutine that calls progressLine every ProgressEvery, and prints the result on
// stderr. The returned function stops the goroutine and waits for it to exit.
func (p *Printer) Progress(progressLine func() string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var routine sync.WaitGroup
	routine.Go(func() {
		for await.Sleep(ctx, p.ProgressEvery) {
			p.Note("%s", progressLine())
		}
	})
	return func() {
		cancel()
		routine.Wait()
	}
}

func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// TerminalWidth returns the width of the terminal that w writes to, or 0 if it is unknown.
func TerminalWidth(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		return platform.TerminalWidth(f)
	}
	return 0
}

func (p *Printer) NewPage() *Page { return &Page{color: p.Color, Width: p.Width} }

// Warn prints warnings on stderr.
func (p *Printer) Warn(warnings ...string) {
	for _, warning := range warnings {
		p.Note("lookupctl: warning: %s", warning)
	}
}

// Note prints a progress message on stderr.
func (p *Printer) Note(format string, args ...any) {
	p.WriteStderr(Sanitize(fmt.Sprintf(format, args...)))
}

// WriteStderr prints sanitized text and a line break.
func (p *Printer) WriteStderr(text string) {
	_, err := fmt.Fprintln(p.Stderr, text)
	p.noticeClosed(err)
}
