package svg

import (
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/raftlookupd/raftlookupd/testkit/quantity"
)

// graphStyle is added only to pictures that contain a graph. Classes c0 to c7 color the curves in
// order.
//
//nolint:lll // The CSS is minified.
const graphStyle = `
.c0{color:#0969da}.c1{color:#bc4c00}.c2{color:#1a7f37}.c3{color:#8250df}.c4{color:#bf8700}.c5{color:#bf3989}.c6{color:#1b7c83}.c7{color:#6e7781}
.curve{fill:none;stroke:currentColor;stroke-width:1.5;stroke-linejoin:round}.key{fill:currentColor}
@media(prefers-color-scheme:dark){
.c0{color:#4493f8}.c1{color:#db6d28}.c2{color:#3fb950}.c3{color:#ab7df8}.c4{color:#d29922}.c5{color:#db61a2}.c6{color:#39c5cf}.c7{color:#9198a1}
}
`

const colors = 8

// Curve is a named line. Each point is a time in minutes and a value. A NaN value leaves a gap.
type Curve struct {
	Name   string
	Points [][2]float64
}

// Graph is a time series plot whose vertical axis starts at 0.
type Graph struct {
	Curves []Curve
	// Minutes is the length of the horizontal axis.
	Minutes float64
	Unit    quantity.Unit
}

// Graph draws g and its axes into the given rectangle.
func (c *Canvas) Graph(x, y, width, height float64, g Graph) {
	const left, above, below, line, label = 52.0, 6.0, 18.0, 24.0, 64.0
	c.style = graphStyle
	area := height - above - below
	step := niceStep(g.most(), max(1, area/line), g.Unit == quantity.Bytes)
	lines := max(1, math.Ceil(g.most()/step))
	atY := func(v float64) float64 { return y + above + area*(1-v/step/lines) }
	atX := func(minute float64) float64 { return x + left + (width-left)*minute/g.Minutes }
	for i := range int(lines) + 1 {
		v := step * float64(i)
		c.Path("grid", "M", x+left, atY(v), "H", x+width)
		c.Text(x+left-6, atY(v)+4, "end small soft", g.Unit.Format(v))
	}
	between := niceStep(g.Minutes, (width-left)/label, false)
	for minute := 0.0; atX(minute) < x+width-label/3; minute += between {
		c.Text(atX(minute), y+height-4, "middle small soft", quantity.Number.Format(minute)+" min")
	}
	for i, curve := range g.Curves {
		var steps []any
		command, points := "M", curve.Points
		for i, p := range points {
			switch {
			case math.IsNaN(p[1]):
				command = "M"
				// Skip a point in the middle of a horizontal segment.
			case i > 0 && i < len(points)-1 && points[i-1][1] == p[1] && points[i+1][1] == p[1]:
			default:
				steps = append(steps, command, atX(p[0]), atY(p[1]))
				command = "L"
			}
		}
		c.Path("curve "+color(i), steps...)
	}
}

func (g Graph) most() float64 {
	most := 0.0
	for _, curve := range g.Curves {
		for _, p := range curve.Points {
			// The comparison is false for NaN.
			if p[1] > most {
				most = p[1]
			}
		}
	}
	return most
}

// niceStep returns a tick interval that divides length into at most the given number of parts. If
// binary is true, the interval is a power of two. If not, it is 1, 2 or 5 times a power of ten.
func niceStep(length, parts float64, binary bool) float64 {
	least := length / parts
	if length == 0 {
		return 1
	}
	if binary {
		return math.Pow(2, math.Ceil(math.Log2(least)))
	}
	power := math.Pow(10, math.Floor(math.Log10(least)))
	for _, times := range []float64{1, 2, 5} {
		if times*power >= least {
			return times * power
		}
	}
	return 10 * power
}

func color(i int) string { return "c" + strconv.Itoa(i%colors) }

// Legend draws the curves' names, wrapped to the given width, and returns the legend's height.
// bottomY is the y coordinate of the legend's lower edge.
func (c *Canvas) Legend(x, bottomY, width float64, curves []Curve) float64 {
	const line, letter, key, between = 16.0, 5.9, 14.0, 10.0
	type place struct{ x, line float64 }
	var places []place
	at, lines := 0.0, 1.0
	for _, curve := range curves {
		length := key + letter*float64(utf8.RuneCountInString(curve.Name))
		if at > 0 && at+length > width {
			at, lines = 0, lines+1
		}
		places = append(places, place{x + at, lines})
		at += length + between
	}
	for i, p := range places {
		y := bottomY - line*(lines-p.line) - 4
		c.Bar(p.x, y-5, key-4, 3, "key "+color(i))
		c.Text(p.x+key, y, "small", curves[i].Name)
	}
	return line * lines
}
