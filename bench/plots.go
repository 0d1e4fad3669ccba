package bench

import (
	"cmp"
	"math"
	"slices"

	"github.com/raftlookupd/raftlookupd/testkit/svg"
)

// plots maps the name of each file that -plots writes to the function that draws it. Such a
// function returns "" if none of the rows that it needs were measured.
func plots() map[string]func([]row) string {
	return map[string]func([]row) string{
		"benchmark-ratios.svg": plotRatios,
	}
}

const (
	plotWidth  = 900.0
	plotMargin = 24.0
	// plotTop leaves room for the title and the note.
	plotTop = 92.0
)

func newPlot(height float64, title, note string) *svg.Canvas {
	c := svg.New(plotWidth, height, title)
	c.Text(plotMargin, 34, "strong large", title)
	c.Text(plotMargin, 54, "soft", note)
	return c
}

// better returns the factor by which raftlookupd beats nsqlookupd in this row, or 0 if the row does
// not compare the two.
func (r row) better() float64 {
	theirs, ours := median(r.theirs.values), median(r.ours.values)
	switch {
	case r.theirs.program != nsqlookupd || r.unit == inNumbers || theirs == 0 || ours == 0:
		return 0
	case r.unit == perSecond || r.unit == bytesPerSecond:
		return ours / theirs
	}
	return theirs / ours
}

// levelWithin is the factor below which a difference counts as noise.
const levelWithin = 1.05

// featured names the rows that the chart shows whatever their result.
var featured = []string{
	"Storm with consumers: p99 of /lookup",
	"Storm with consumers: REGISTERs",
	"A real nsqd registers 300 topics at its start",
	"/lookup, 3 nsqds, kept connections",
	"/lookup, 100,000 topics, kept connections",
	"/topics, 10,000 topics",
}

// charted reports whether the chart shows this row. It never hides a row in which raftlookupd is behind.
func (r row) charted() bool {
	return r.better() > 0 && (r.better() < 1/levelWithin || slices.Contains(featured, r.name))
}

// plotRatios draws a bar for each charted row, from the best result to the worst.
func plotRatios(rows []row) string {
	// names and values are the widths of the columns on either side of the bars.
	const step, thick, names, values = 28.0, 12.0, 320.0, 210.0
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !r.charted() })
	if len(rows) == 0 {
		return ""
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.better(), a.better()) })
	least, most := 0.5, 10.0
	for _, r := range rows {
		least, most = min(least, r.better()), max(most, r.better())
	}
	at := func(v float64) float64 {
		return plotMargin + names + (plotWidth-2*plotMargin-names-values)*math.Log(v/least)/math.Log(most/least)
	}
	height := plotTop + float64(len(rows))*step + plotMargin/2
	c := newPlot(height, "raftlookupd compared with nsqlookupd",
		"Blue: faster or smaller. Orange: slower or larger. Level: within 5%. The scale is logarithmic.")
	for v := 1.0; v <= most; v *= 10 {
		c.Path("grid", "M", at(v), plotTop-8, "V", height-plotMargin/2)
		c.Text(at(v), plotTop-13, "middle small soft", digits(v)+"x")
	}
	c.Text(plotWidth-plotMargin, plotTop-13, "end small soft", "nsqlookupd → raftlookupd")
	for i, r := range rows {
		y, v := plotTop+float64(i)*step, r.better()
		class, times := "soft", "level"
		switch {
		case v > levelWithin:
			class, times = "ours", digits(v)+"x better"
		case v < 1/levelWithin:
			class, times = "theirs", digits(1/v)+"x worse"
		}
		c.Text(plotMargin, y+14, "", r.name)
		c.Bar(min(at(1), at(v)), y+4, max(1, math.Abs(at(v)-at(1))), thick, class)
		c.Text(max(at(1), at(v))+6, y+14, "small strong", times)
		c.Text(plotWidth-plotMargin, y+14, "end small soft",
			r.unit.format(median(r.theirs.values))+" → "+r.unit.format(median(r.ours.values)))
	}
	return c.String()
}
