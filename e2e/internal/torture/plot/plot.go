package plot

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
	"github.com/raftlookupd/raftlookupd/testkit/quantity"
	"github.com/raftlookupd/raftlookupd/testkit/svg"
)

// panel is the graph of one resource.
type panel struct {
	title string
	unit  quantity.Unit
	value func(history.Usage) float64
}

var panels = []panel{
	{"Memory", quantity.Bytes, func(u history.Usage) float64 { return float64(u.Memory) }},
	{"Goroutines", quantity.Number, func(u history.Usage) float64 { return float64(u.Goroutines) }},
	{"File descriptors", quantity.Number, func(u history.Usage) float64 { return float64(u.Descriptors) }},
	{"raft.db", quantity.Bytes, func(u history.Usage) float64 { return float64(u.Log) }},
	{"Snapshots", quantity.Bytes, func(u history.Usage) float64 { return float64(u.Snapshots) }},
}

const pointsOfALine = 200

// Write writes an SVG with one panel for each quantity and one line for each replica.
func Write(w io.Writer, usages []history.Usage) error {
	// The sizes are in pixels.
	const width, height, title, margin = 900.0, 140.0, 24.0, 16.0
	if len(usages) == 0 {
		return fmt.Errorf("nothing was measured")
	}
	byReplica := map[string][]history.Usage{}
	var end history.Moment
	for _, u := range usages {
		byReplica[u.Replica] = append(byReplica[u.Replica], u)
		end = max(end, u.At)
	}
	c := svg.New(width, float64(len(panels))*height+3*margin, "Resource use of the replicas")
	var curves []svg.Curve
	for i, p := range panels {
		curves = nil
		for _, name := range slices.Sorted(maps.Keys(byReplica)) {
			curves = append(curves, svg.Curve{Name: name, Points: p.points(byReplica[name], end)})
		}
		y := margin + float64(i)*height
		c.Text(margin, y+title/2, "strong", p.title)
		c.Graph(margin, y+title, width-2*margin, height-title-margin/2,
			svg.Graph{Curves: curves, Minutes: end.Minutes(), Unit: p.unit})
	}
	c.Legend(margin, float64(len(panels))*height+2*margin, width-2*margin, curves)
	_, err := io.WriteString(w, c.String())
	return err
}

// points returns one replica's curve, reducing the samples in each time slot to their median.
func (p panel) points(usages []history.Usage, end history.Moment) [][2]float64 {
	var all [][2]float64
	step := end/pointsOfALine + time.Nanosecond
	for len(usages) > 0 {
		n, slot := 0, usages[0].At/step
		var values []float64
		for ; n < len(usages) && usages[n].At/step == slot; n++ {
			values = append(values, p.value(usages[n]))
		}
		slices.Sort(values)
		all = append(all, [2]float64{usages[0].At.Minutes(), values[n/2]})
		usages = usages[n:]
	}
	return all
}
