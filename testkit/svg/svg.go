// Package svg draws the diagrams and plots in the documentation. Each picture has its own
// background and follows the reader's color scheme, so it is legible on light and dark pages.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package svg

import (
	"fmt"
	"html"
	"strings"
)

// style defines the CSS classes for elements, followed by their overrides for dark mode.
//
//nolint:lll // The CSS is minified.
const style = `
text{font:13px system-ui,-apple-system,"Segoe UI",Roboto,"Helvetica Neue",Arial,sans-serif;fill:#1f2328}
.small{font-size:11px}.large{font-size:16px}.strong{font-weight:600}.middle{text-anchor:middle}.end{text-anchor:end}
.card{fill:#fff;stroke:#d1d9e0}.soft{fill:#59636e}
.line{fill:none;stroke:#818b98;stroke-width:1.5}.grid{fill:none;stroke:#e4e8ec}.head{fill:#818b98}
.arrow{marker-end:url(#head)}.dashed{stroke-dasharray:5 4}
.grey{fill:#f6f8fa;stroke:#afb8c1}.blue{fill:#ddf4ff;stroke:#54aeff}.green{fill:#dafbe1;stroke:#4ac26b}.orange{fill:#fff1e5;stroke:#fb8f44}
.ours{fill:#0969da}.theirs{fill:#bc4c00}.ours-line{fill:none;stroke:#0969da;stroke-width:2}.theirs-line{fill:none;stroke:#bc4c00;stroke-width:2}
.terminal{fill:#161b22;stroke:#3d444d}.terminal-soft{fill:#9198a1}.light{fill:#484f58}
.code{font:12px ui-monospace,SFMono-Regular,Menlo,Consolas,"DejaVu Sans Mono",monospace;fill:#c9d1d9}.typed{fill:#7ee787;font-weight:600}
@media(prefers-reduced-motion:no-preference){.code{animation:appear .1s both}}
@keyframes appear{from{opacity:0}}
@media(prefers-color-scheme:dark){
text{fill:#f0f6fc}.card{fill:#0d1117;stroke:#3d444d}.soft{fill:#9198a1}
.line{stroke:#7d8590}.grid{stroke:#262c36}.head{fill:#7d8590}
.grey{fill:#151b23;stroke:#656c76}.blue{fill:#121d2f;stroke:#1f6feb}.green{fill:#12261e;stroke:#238636}.orange{fill:#2a1d12;stroke:#bd561d}
.ours{fill:#4493f8}.theirs{fill:#db6d28}.ours-line{stroke:#4493f8}.theirs-line{stroke:#db6d28}
}
`

// Canvas accumulates the elements of one picture. Coordinates are pixels from the top left corner,
// and class arguments are space-separated names of CSS classes from the common style.
type Canvas struct {
	width, height float64
	// title describes the picture for screen readers.
	title string
	// style is CSS that is appended to the common style.
	style    string
	elements strings.Builder
}

// New returns an empty picture.
func New(width, height float64, title string) *Canvas {
	return &Canvas{width: width, height: height, title: title}
}

// Box draws a rectangle with round corners.
func (c *Canvas) Box(x, y, width, height float64, class string) {
	c.add(`<rect x="%s" y="%s" width="%s" height="%s" rx="5" class="%s"/>`,
		number(x), number(y), number(width), number(height), class)
}

// Bar draws a rectangle with sharp corners.
func (c *Canvas) Bar(x, y, width, height float64, class string) {
	c.add(`<rect x="%s" y="%s" width="%s" height="%s" class="%s"/>`,
		number(x), number(y), number(width), number(height), class)
}

// Text draws one line of text with its baseline at y.
func (c *Canvas) Text(x, y float64, class, text string) {
	c.add(`<text x="%s" y="%s" class="%s">%s</text>`, number(x), number(y), class, html.EscapeString(text))
}

// Path draws a path from SVG commands and their arguments, as in Path("line", "M", 0, 0, "H", 10).
func (c *Canvas) Path(class string, steps ...any) {
	var d []string
	for _, step := range steps {
		switch step := step.(type) {
		case float64:
			d = append(d, number(step))
		default:
			d = append(d, fmt.Sprint(step))
		}
	}
	c.add(`<path class="%s" d="%s"/>`, class, strings.Join(d, " "))
}

func (c *Canvas) add(format string, args ...any) {
	fmt.Fprintf(&c.elements, format+"\n", args...)
}

// String returns the SVG document.
//
//nolint:lll // Wrapping the markup would change the output.
func (c *Canvas) String() string {
	w, h := number(c.width), number(c.height)
	return fmt.Sprintf(
		`<svg xmlns="http://www.w3.org/2000/svg" width="%s" height="%s" viewBox="0 0 %[1]s %[2]s" role="img">
<title>%s</title>
<style>%s</style>
<defs><marker id="head" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" markerUnits="userSpaceOnUse" orient="auto"><path class="head" d="M0 0L8 4L0 8z"/></marker></defs>
<rect x="0.5" y="0.5" width="%s" height="%s" rx="8" class="card"/>
%s</svg>
`, w, h, html.EscapeString(c.title), style+c.style, number(c.width-1), number(c.height-1), c.elements.String())
}

// number formats v with at most one decimal, so that the output does not depend on the CPU's
// floating-point rounding.
func number(v float64) string {
	return strings.TrimSuffix(strings.Replace(fmt.Sprintf("%.1f", v), "-0.0", "0.0", 1), ".0")
}
