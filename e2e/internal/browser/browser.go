// Package browser drives the console in a real Chromium.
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

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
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

// Open opens url. If Chromium is not installed, Open skips the test, or fails the test if
// E2E_STRICT is 1.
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

// Shows waits until the element's text contains every string in want.
func (p *Page) Shows(selector string, want ...string) {
	p.t.Helper()
	p.until(selector, true, want)
}

// Hides waits until the element's text contains none of the given strings.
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

// Press presses keys one at a time, wherever the focus is.
func (p *Page) Press(keys string) {
	p.t.Helper()
	for _, key := range keys {
		// chromedp sends the character as a separate event, which the page cannot cancel. A real
		// keyboard sends the character as part of the key press.
		events := kb.Encode(key)
		down, up := *events[0], *events[len(events)-1]
		down.Text = events[1].Text
		for _, event := range []input.DispatchKeyEventParams{down, up} {
			if _, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, event); err != nil {
				p.t.Fatalf("browser: %v", err)
			}
		}
	}
}

// Visit changes the fragment of the URL, as pasting a link would, and waits for the view.
func (p *Page) Visit(fragment string) {
	p.t.Helper()
	p.Eval(fmt.Sprintf("location.hash = %q", fragment))
	p.Await(fmt.Sprintf("document.querySelector('main').dataset.route == %q", fragment))
}

// Reload loads the page again.
func (p *Page) Reload() {
	p.t.Helper()
	p.do(chromedp.Reload())
}

// Await waits until a JavaScript expression is true.
func (p *Page) Await(condition string) {
	p.t.Helper()
	eventually.True(p.t, Timeout, condition, func() error {
		if got := p.Eval(condition); got != "true" {
			return fmt.Errorf("it is %s at %s", got, p.Eval("location.hash"))
		}
		return nil
	})
}

// locateScript scrolls to the first visible element that matches a selector and contains the given
// text, and returns the element's position. The script finds nothing while the view for the current
// URL, or a part of it, is still loading, because the element may then move before the click arrives.
const locateScript = `((selector, text) => {
	if (document.querySelector("main").dataset.route != (location.hash || "#/")) return "";
	if (document.querySelector("main [aria-busy=true]")) return "";
	const element = [...document.querySelectorAll(selector)]
		.find((e) => e.checkVisibility() && e.textContent.includes(text));
	element?.scrollIntoView({block: "center"});
	const box = element?.getClientRects()[0];
	return box ? (box.left + box.width / 2) + " " + (box.top + box.height / 2) : "";
})(%q, %q)`

// Click waits for an element that matches selector and contains text, and clicks it with the mouse.
func (p *Page) Click(selector, text string) {
	p.t.Helper()
	var x, y float64
	eventually.True(p.t, Timeout, "click "+selector, func() error {
		if _, err := fmt.Sscan(p.Eval(fmt.Sprintf(locateScript, selector, text)), &x, &y); err != nil {
			return fmt.Errorf("no such element contains %q in %q", text, p.Text("body"))
		}
		return nil
	})
	p.do(chromedp.MouseClickXY(x, y))
}
