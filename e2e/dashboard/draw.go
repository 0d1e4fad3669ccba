package dashboard

import (
	"fmt"

	"github.com/raftlookupd/raftlookupd/internal/quantity"
	"github.com/raftlookupd/raftlookupd/internal/svg"
)

// Sizes in pixels. A screen has 24 columns, and this one is as wide as a README.
const (
	width, margin = 1000.0, 10.0
	column        = (width - 2*margin + gap) / 24
	line          = 26.0 // one unit of a panel's height
	gap           = 6.0
	header        = 40.0
)

// Draw returns the dashboard with the data of Fill, as SVG.
func (d *Dashboard) Draw() string {
	bottom := 0.0
	for _, panel := range d.Panels {
		bottom = max(bottom, panel.GridPos.Y+panel.GridPos.H)
	}
	c := svg.New(width, header+bottom*line+margin, d.Title)
	c.Text(margin+4, 27, "strong large", d.Title)
	right := width - margin - 4
	for _, a := range d.Annotations.List {
		const letter = 5.9
		c.Text(right, 27, "end small soft", a.Name)
		right -= letter*float64(len(a.Name)) + 10
		c.Path("mark", "M", right, 16, "V", 30)
		right -= 16
	}
	for _, panel := range d.Panels {
		g := panel.GridPos
		x, y, w, h := margin+g.X*column, header+g.Y*line, g.W*column-gap, g.H*line-gap
		switch panel.Type {
		case "row":
			panel.drawRow(c, x, y)
		case "stat":
			panel.drawValue(c, x, y, w, h)
		default:
			panel.drawGraph(c, x, y, w, h, svg.Graph{Minutes: d.period.To.Sub(d.period.From).Minutes(), Marks: d.marks})
		}
	}
	return c.String()
}

func (p *Panel) drawRow(c *svg.Canvas, x, y float64) {
	if !p.Collapsed {
		c.Text(x+4, y+16, "strong", "▾ "+p.Title)
		return
	}
	c.Text(x+4, y+16, "strong", "▸ "+p.Title)
	c.Text(width-margin-4, y+16, "end small soft", fmt.Sprintf("%d panels", len(p.Panels)))
}

// drawValue draws the newest value, on the colour of its threshold.
func (p *Panel) drawValue(c *svg.Canvas, x, y, w, h float64) {
	colour, text := "card", p.FieldConfig.Defaults.NoValue
	if len(p.curves) > 0 {
		points := p.curves[0].Points
		value := points[len(points)-1][1]
		for _, step := range p.FieldConfig.Defaults.Thresholds.Steps {
			if (step.Value == nil || value >= *step.Value) && step.Color != "text" {
				colour = step.Color
			}
		}
		text = units[p.FieldConfig.Defaults.Unit].Format(value)
		if p.FieldConfig.Defaults.Unit == yesOrNo {
			text = map[bool]string{true: "Yes", false: "No"}[value > 0]
		}
	}
	c.Box(x, y, w, h, colour)
	c.Text(x+8, y+18, "small strong", p.Title)
	c.Text(x+w/2, y+h-14, "middle huge", text)
}

func (p *Panel) drawGraph(c *svg.Canvas, x, y, w, h float64, g svg.Graph) {
	const inside, title = 8.0, 26.0
	c.Box(x, y, w, h, "card")
	c.Text(x+inside, y+18, "small strong", p.Title)
	if len(p.curves) == 0 {
		c.Text(x+w/2, y+h/2, "middle soft", p.FieldConfig.Defaults.NoValue)
		return
	}
	legend := c.Legend(x+inside, y+h-4, w-2*inside, p.curves)
	g.Curves, g.Unit = p.curves, units[p.FieldConfig.Defaults.Unit]
	c.Graph(x+inside, y+title, w-2*inside, h-title-4-legend, g)
}

const yesOrNo = "bool_yes_no"

// units has Grafana's names of units.
var units = map[string]quantity.Unit{"none": quantity.Number, "ops": quantity.PerSecond, "reqps": quantity.PerSecond,
	"s": quantity.Seconds, "bytes": quantity.Bytes, "percent": quantity.Percent}
