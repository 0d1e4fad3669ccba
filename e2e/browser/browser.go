// Package browser drives the status page in a real Chromium.
//
// The package's own tests serve the page fabricated responses that a real cluster rarely or never
// produces. Package features tests the page against a cluster.
package browser

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Timeout is how long a page may take to show something on a busy machine.
const Timeout = 60 * time.Second

// Page is a page in its own browser instance, which is closed when the test ends.
type Page struct {
	t       testing.TB
	ctx     context.Context
	mu      sync.Mutex
	console []string
}

// Open opens url. It skips the test if Chromium is not installed, or fails it if E2E_STRICT is 1.
func Open(t testing.TB, url string, width, height int64) *Page {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		if os.Getenv("E2E_STRICT") == "1" {
			t.Fatal("chromium is not installed (Debian package chromium), and E2E_STRICT=1")
		}
		t.Skip("chromium is not installed (Debian package chromium): no page can be shown")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.DisableGPU,
		// Chromium's sandbox is unavailable to root.
		chromedp.NoSandbox,
		chromedp.IgnoreCertErrors)
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancelPage := chromedp.NewContext(ctx)
	p := &Page{t: t, ctx: ctx}
	messages := chromedp.Console(ctx)
	var reader sync.WaitGroup
	reader.Go(func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			p.mu.Lock()
			p.console = append(p.console, strings.TrimSpace(fmt.Sprintf("%s %s %s", m.Type, m.Text, m.URL)))
			p.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		// Cancel waits for the browser to exit.
		_ = chromedp.Cancel(ctx)
		cancelPage()
		reader.Wait()
	})
	p.do(chromedp.EmulateViewport(width, height))
	p.do(chromedp.Navigate(url))
	return p
}

func (p *Page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		p.t.Fatalf("browser: %v", err)
	}
}

// Eval runs JavaScript in the page and returns the result as a string.
func (p *Page) Eval(script string) string {
	p.t.Helper()
	text, err := chromedp.Run(p.ctx, chromedp.Evaluate[string]("String("+script+")"))
	if err != nil {
		p.t.Fatalf("%s: %v", script, err)
	}
	return text
}

// Console returns the console messages so far, including the browser's own errors.
func (p *Page) Console() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.console...)
}

// Text returns the rendered text of the first element that matches selector.
func (p *Page) Text(selector string) string {
	p.t.Helper()
	return p.Eval(fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector))
}

// Shows waits until the element's text contains all of want.
func (p *Page) Shows(selector string, want ...string) {
	p.t.Helper()
	p.until(selector, true, want)
}

// Hides waits until the element's text contains none of unwanted.
func (p *Page) Hides(selector string, unwanted ...string) {
	p.t.Helper()
	p.until(selector, false, unwanted)
}

func (p *Page) until(selector string, shown bool, texts []string) {
	p.t.Helper()
	eventually.True(p.t, Timeout, selector, func() error {
		got := p.Text(selector)
		for _, text := range texts {
			if strings.Contains(got, text) != shown {
				return fmt.Errorf("%s shows %q, and should show %q: %v", selector, got, text, shown)
			}
		}
		return nil
	})
}

// Dark switches the page to dark mode.
func (p *Page) Dark() {
	p.t.Helper()
	dark := emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}},
	}
	if _, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, dark); err != nil {
		p.t.Fatalf("browser: %v", err)
	}
}

// Picture saves a PNG screenshot of the page.
func (p *Page) Picture(path string) {
	p.t.Helper()
	picture, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(path, picture, 0o644)
	}
	if err != nil {
		p.t.Fatalf("browser: %v", err)
	}
}

// Type types text into a field, one key at a time.
func (p *Page) Type(selector, text string) {
	p.t.Helper()
	p.do(chromedp.SendKeys(chromedp.CSS(selector), text))
}

// Click clicks the first element that a selector matches.
func (p *Page) Click(selector string) {
	p.t.Helper()
	p.do(chromedp.Click(chromedp.CSS(selector)))
}
